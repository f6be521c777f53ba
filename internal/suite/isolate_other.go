//go:build !linux

package suite

// Isolate does nothing: finding the processes of a test needs Linux's /proc.
func Isolate() {}
