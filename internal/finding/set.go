package finding

import (
	"cmp"
	"errors"
	"slices"
	"sync"
)

// The limits of a Set.
const (
	defaultMaxPerKind = 8
	maxSetSize        = 64
)

// Set has one finding for each key, in the order of their arrival. It counts those beyond its limits in
// findings of the kind Omitted.
type Set []Finding

// Add returns what it has added: f, or the first notice that such findings are omitted, or else nothing.
func (s *Set) Add(f Finding) (added Finding, isNew bool) {
	if f.Kind == "" || s.findIndex(f.Key()) >= 0 {
		return Finding{}, false
	}
	sameKind := 0
	for _, known := range *s {
		if known.Kind == f.Kind {
			sameKind++
		}
	}
	switch {
	case len(*s) >= maxSetSize:
		f = New(Omitted, nil)
	case sameKind >= cmp.Or(f.Kind.findRule().maxCount, defaultMaxPerKind):
		f = New(Omitted, nil).About(string(f.Kind))
	}
	if i := s.findIndex(f.Key()); i >= 0 {
		count, _ := (*s)[i].Evidence["count"].(float64)
		(*s)[i] = f.With(Evidence{"count": max(1, count) + 1})
		return Finding{}, false
	}
	*s = append(*s, f)
	return f, true
}

// Has reports whether the set has a finding of a kind.
func (s Set) Has(kind Kind) bool {
	return slices.ContainsFunc(s, func(f Finding) bool { return f.Kind == kind })
}

func (s Set) findIndex(key Key) int {
	return slices.IndexFunc(s, func(f Finding) bool { return f.Kind == key.Kind && f.Key() == key })
}

// Relay has findings that a process has made beside the run's log: a worker, or whoever runs the user's programs.
type Relay struct {
	Worker   string    `json:",omitzero"` // empty for a node and in a simulation
	Code     string    `json:",omitzero"` // identifies the programs; empty if that is unknown
	Findings []Finding `json:",omitzero"`
}

// Merge adds the lasting findings of r, withdraws those that its source has made with other code, and
// reports whether that has changed the set.
func (s *Set) Merge(r Relay) (hasChanged bool) {
	size := len(*s)
	*s = slices.DeleteFunc(*s, func(f Finding) bool {
		worker, _ := f.Evidence["worker"].(string)
		code, _ := f.Evidence["code"].(string)
		return worker == r.Worker && code != r.Code && min(code, r.Code) != ""
	})
	hasChanged = len(*s) < size
	for _, f := range r.Findings {
		if !f.IsPassing() {
			_, isNew := s.Add(f.With(Evidence{"worker": r.Worker, "code": r.Code}))
			hasChanged = hasChanged || isNew
		}
	}
	return hasChanged
}

// Select returns the findings that exist, and that no other one of them supersedes.
func Select(all ...Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(all), func(f Finding) bool {
		return f.Kind == "" || slices.ContainsFunc(all, func(other Finding) bool { return other.Kind.supersedes(f.Kind) })
	})
}

// Inbox collects the findings of a process. It is safe for concurrent use, and its zero value is ready.
type Inbox struct {
	mu       sync.Mutex
	findings Set
	revision uint64
}

// Receive adds an error that is a finding, as Set.Add does, and ignores any other.
func (b *Inbox) Receive(err error) (added Finding, isNew bool) {
	var f Finding
	if !errors.As(err, &f) {
		return f, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if added, isNew = b.findings.Add(f); isNew {
		b.revision++
	}
	return added, isNew
}

// WithdrawPassing removes the passing findings, because the process has made progress.
func (b *Inbox) WithdrawPassing() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.ContainsFunc(b.findings, Finding.IsPassing) {
		b.findings = slices.DeleteFunc(b.findings, Finding.IsPassing)
		b.revision++
	}
}

// List returns the findings, and a number that grows with every change. A nil inbox is empty.
func (b *Inbox) List() (findings []Finding, revision uint64) {
	if b == nil {
		return nil, 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.findings), b.revision
}

// Shown remembers what a terminal has shown, whichever way it came. It is safe for concurrent use, and its
// zero value is ready.
type Shown struct {
	mu   sync.Mutex
	keys map[Key]bool
}

// Add reports whether f is yet to be shown, and notes that it has been. A finding with its quote also
// stands for the one without.
func (s *Shown) Add(f Finding) (isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil {
		s.keys = map[Key]bool{}
	}
	isNew = !s.keys[f.Key()]
	s.keys[f.Key()], s.keys[f.Redact().Key()] = true, true
	return isNew
}
