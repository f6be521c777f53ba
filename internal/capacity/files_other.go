//go:build !linux && !darwin

package capacity

// ReadOpenFileLimit returns 0, since the limit is unknown on this system.
func ReadOpenFileLimit() uint64 { return 0 }
