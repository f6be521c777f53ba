//go:build !unix

package keeper

import (
	"os"
	"syscall"
)

func tryLock(*os.File) bool { return true }

func newSessionAttr() *syscall.SysProcAttr { return nil }
