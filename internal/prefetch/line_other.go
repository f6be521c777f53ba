//go:build !amd64 || purego

package prefetch

import "unsafe"

func loadLine(unsafe.Pointer) {}
