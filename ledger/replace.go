package ledger

import "weir/vec"

// ReplaceNewest gives the newest version other parameters, and takes ownership of x. No log entry does so: it is for a
// simulation that goes on from a stored model. Holders of the version keep its earlier parameters.
func (m *Model[T]) ReplaceNewest(x []T) {
	earlier := m.newestVersion
	m.newestVersion = &Version[T]{Number: earlier.Number, X: x, Bytes: earlier.Bytes, refCount: 1}
	m.Release(earlier)
	if m.downlink != nil && m.downlink.exactModel != nil {
		m.downlink.exactModel = vec.Clone(x)
	}
}
