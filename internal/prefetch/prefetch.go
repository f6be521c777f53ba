// Package prefetch loads memory into the CPU cache ahead of its use. With a million clients, every
// look-up by client misses the cache; prefetching lets those misses overlap. It changes no result.
package prefetch

import "unsafe"

// LoadElement starts to load both ends of s[i], if that element exists, and does not wait. T must not
// be empty.
func LoadElement[T any](s []T, i int) {
	if uint(i) < uint(len(s)) {
		first := unsafe.Pointer(&s[i])
		loadLine(first)
		loadLine(unsafe.Add(first, unsafe.Sizeof(s[i])-1))
	}
}
