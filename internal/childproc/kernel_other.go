//go:build !linux

package childproc

import "syscall"

const linux = false

func dieWithParent(*syscall.SysProcAttr) {}

func awaitEnd(int) {}
