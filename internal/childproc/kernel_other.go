//go:build !linux

package childproc

import "syscall"

const isLinux = false

func dieWithParent(*syscall.SysProcAttr) {}

func awaitExit(int) {}
