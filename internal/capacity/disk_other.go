//go:build !linux && !darwin

package capacity

// FreeDiskBytes returns 0, since the free space is unknown on this system.
func FreeDiskBytes(string) uint64 { return 0 }
