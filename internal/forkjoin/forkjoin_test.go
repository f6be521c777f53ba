package forkjoin

import "testing"

func TestPanicReachesTheCallerAfterAllParts(t *testing.T) {
	var calls [3]int
	defer func() {
		if why := recover(); why != "part 1" || calls != [3]int{1, 1, 1} {
			t.Errorf("panic %v after the calls %v", why, calls)
		}
	}()
	RunAll(len(calls), func(part int) {
		if calls[part]++; part == 1 {
			panic("part 1")
		}
	})
}
