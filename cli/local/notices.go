package local

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/finding"
	"weir/internal/supervise"
)

const (
	// diskFullNoticeInterval is the minimum time between two notices about a full disk.
	diskFullNoticeInterval = 10 * time.Second
	// maxTrainerErrorsShown limits the trainer errors shown on the terminal. The logs have all of
	// them.
	maxTrainerErrorsShown = 5
)

var digitsPattern = regexp.MustCompile(`\d+`)

// notifier turns the events of a local cluster's processes into notices for the user.
type notifier struct {
	runDir string
	notify func(text string)
	shown  *finding.Shown

	mu                 sync.Mutex
	lastDiskFullNotice time.Time
	shownErrors        map[string]bool // the trainer errors shown so far, without their numbers
	shownMessages      []string        // the other messages shown so far, without their numbers
}

// handleEvent shows an event of the named process, unless it repeats an earlier one.
func (n *notifier) handleEvent(name string, e supervise.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch e.Kind {
	case supervise.DiskFull, supervise.DiskFullExit:
		if time.Since(n.lastDiskFullNotice) > diskFullNoticeInterval {
			n.lastDiskFullNotice = time.Now()
			n.notify(fmt.Sprintf("%s cannot write: the disk of %s is full: make room there, and the run continues", name, n.runDir))
		}
	case supervise.Crashed:
		n.notify(fmt.Sprintf("%s has crashed (%s): restarting it", name, e.Error))
	case supervise.TrainerError:
		n.showTrainerErrorLocked(name, e)
	case supervise.Found:
		if e.Finding != nil && n.shown.Add(*e.Finding) {
			n.notify(name + ": " + e.Message)
		}
	case supervise.Capacity: // all nodes, and all workers, say about the same
		if key := digitsPattern.ReplaceAllString(e.Message, ""); !slices.Contains(n.shownMessages, key) {
			n.shownMessages = append(n.shownMessages, key)
			n.notify(e.Message)
		}
	}
}

// showTrainerErrorLocked shows each distinct trainer error once, since a typo makes every client
// fail alike. Errors that differ only in numbers, such as the client's, count as the same.
func (n *notifier) showTrainerErrorLocked(name string, e supervise.Event) {
	firstLine, _, _ := strings.Cut(cmp.Or(e.Error, e.Message), "\n")
	key := digitsPattern.ReplaceAllString(firstLine, "")
	if n.shownErrors[key] || len(n.shownErrors) == maxTrainerErrorsShown {
		return
	}
	if n.shownErrors == nil {
		n.shownErrors = map[string]bool{}
	}
	n.shownErrors[key] = true
	text := name + ": " + e.Message
	if e.Error != "" {
		text += ": " + e.Error
	}
	if len(n.shownErrors) == maxTrainerErrorsShown {
		text += "\n  further trainer errors appear only in the logs"
	}
	n.notify(text)
}
