//go:build !purego

package prefetch

import "unsafe"

//go:noescape
func loadLine(p unsafe.Pointer)
