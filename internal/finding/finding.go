// Package finding is the one owner of what weir says about a run: warnings, alarms and causes of waiting.
//
// Whoever detects something makes a Finding: a kind, a subject, and the evidence. Kind and subject are its
// identity, by which it is shown once, limited and withdrawn. Only the table in sentences.go has sentences,
// so no code needs to read one.
package finding

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
)

// Kind says what was found. The values are stable: records, logs and heartbeats have them.
type Kind string

// Finding is one statement about a run. The zero value stands for none.
type Finding struct {
	Kind     Kind     `json:"kind"`
	Subject  Subject  `json:"subject,omitzero"`
	Evidence Evidence `json:"evidence,omitempty"`
	// Quote is text that weir has not written, and that may hold a site's data.
	Quote string `json:"quote,omitempty"`
	// Text is the sentence as it was stored. Where it is empty, String renders it.
	Text string `json:"text,omitempty"`
}

// Subject is what a finding is about. The zero value is the whole run.
type Subject struct {
	Name    string   `json:"name,omitempty"` // a metric, a tensor, or whatever tells findings of one kind apart
	Machine string   `json:"machine,omitempty"`
	Clients []uint32 `json:"clients,omitempty"`
	// MoreClients counts the clients beyond maxStoredClients.
	MoreClients int `json:"more_clients,omitzero"`
}

const maxStoredClients = 100

// Evidence has the values that a finding rests on, by name. In a Finding each is a finite float64 or a
// string, which every encoding keeps. Copies of a finding share the map, so it is never modified.
type Evidence map[string]any

// New returns a finding about the whole run. The evidence may be nil.
func New(kind Kind, evidence Evidence) Finding {
	return Finding{Kind: kind}.With(evidence)
}

// NewNote returns the finding of a text that has no kind of its own. The text is its identity.
func NewNote(text string) Finding {
	return New(Note, nil).About(fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text)))).Quoting(text)
}

// With returns f with more evidence. Values that are not numbers become their text, and empty texts are left out.
func (f Finding) With(evidence Evidence) Finding {
	all := Evidence{}
	maps.Copy(all, f.Evidence)
	for name, value := range evidence {
		if value = normaliseValue(value); value != "" {
			all[name] = value
		}
	}
	if len(all) > 0 {
		f.Evidence = all
	}
	return f
}

func normaliseValue(value any) any {
	switch v := value.(type) {
	case int:
		return float64(v)
	case uint64:
		return float64(v)
	case float64:
		if !math.IsNaN(v) && !math.IsInf(v, 0) {
			return v
		}
	}
	return fmt.Sprint(value)
}

// About returns f with the name of its subject.
func (f Finding) About(name string) Finding {
	f.Subject.Name = name
	return f
}

// On returns f with a worker or a node as its subject.
func (f Finding) On(machine string) Finding {
	f.Subject.Machine = machine
	return f
}

// Of returns f with clients as its subject.
func (f Finding) Of(clients ...uint32) Finding {
	stored := min(len(clients), maxStoredClients)
	f.Subject.Clients, f.Subject.MoreClients = slices.Clone(clients[:stored]), len(clients)-stored
	return f
}

// Quoting returns f with a text that weir has not written.
func (f Finding) Quoting(text string) Finding {
	f.Quote = text
	return f
}

// Redact returns f without its quoted text.
func (f Finding) Redact() Finding {
	if f.Kind == TrainerWarning { // its subject is the text's first word
		f.Subject.Name = ""
	}
	f.Quote, f.Text = "", ""
	return f
}

// Key is the identity of a finding.
type Key struct {
	Kind    Kind
	subject string
}

// Key returns what f has in common with a later or an earlier finding of the same thing.
func (f Finding) Key() Key {
	return Key{f.Kind, fmt.Sprintf("%q %q %d", f.Subject.Name, f.Subject.Machine, f.Subject.Clients)}
}

// IsPassing reports whether f describes a condition that may end, and is then withdrawn. Any other finding
// concerns the run's result, and stays in its record.
func (f Finding) IsPassing() bool { return f.Kind.findRule().isPassing }

// IsAboutResult reports whether f is a warning about one run, and not about its programs or a delay.
func (f Finding) IsAboutResult() bool { return !f.IsPassing() && !f.Kind.findRule().isPlain }

// Error makes a finding fit the callbacks for warnings, whose receivers get it back with errors.As.
func (f Finding) Error() string {
	if f.IsAboutResult() {
		return "warning: " + f.String()
	}
	return f.String()
}

// Label is a finding as a field of a log line, which shows only the kind.
type Label struct{ Finding Finding }

func (l Label) String() string { return string(l.Finding.Kind) }

// trainerKindPrefix keeps the kinds that trainers choose apart from weir's own.
const trainerKindPrefix = "trainer:"

var trainerKindPattern = regexp.MustCompile(`^[a-z][a-z0-9_]{0,39}$`)

// NewTrainerKind returns the kind of a trainer's own warning, and false if its name breaks the protocol.
func NewTrainerKind(name string) (Kind, bool) {
	return Kind(trainerKindPrefix + name), trainerKindPattern.MatchString(name)
}

// IsTrainersOwn reports whether a trainer has chosen the kind, or has given a warning without one.
func (k Kind) IsTrainersOwn() bool {
	name, hasPrefix := strings.CutPrefix(string(k), trainerKindPrefix)
	return k == TrainerWarning || hasPrefix && trainerKindPattern.MatchString(name)
}

// MayComeFromWorker reports whether a worker may state a finding of this kind and form.
func (f Finding) MayComeFromWorker() bool {
	for _, value := range f.Evidence {
		switch value.(type) {
		case float64, string:
		default:
			return false
		}
	}
	return f.Kind.findRule().isLocal && f.Text == ""
}
