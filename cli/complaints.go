package cli

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"weir/internal/json"
	"weir/internal/supervise"
	"weir/worker"
)

// diskFullNoticeInterval is the minimum time between two notices about a full disk.
const diskFullNoticeInterval = 10 * time.Second

// notifier tells the user about the problems of a local cluster's processes.
type notifier struct {
	runDir string
	notify func(text string)

	mu                 sync.Mutex
	lastDiskFullNotice time.Time
	complaints         complaints
}

// handleLine handles a line of a process's output.
func (n *notifier) handleLine(name, line string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if text := n.complaints.hear(line); text != "" {
		n.notify(name + ": " + text)
	}
	if supervise.MentionsFullDisk(line) && time.Since(n.lastDiskFullNotice) > diskFullNoticeInterval {
		n.lastDiskFullNotice = time.Now()
		n.notify(fmt.Sprintf("%s cannot write: the disk of %s is full: make room there, and the run continues", name, n.runDir))
	}
}

// complaints picks out of the logs of a cluster's workers what their trainers do wrong, each fault
// once: with a typo every client fails alike. Faults that differ in numbers are one.
type complaints struct {
	told map[string]bool
}

var digits = regexp.MustCompile(`\d+`)

// mostComplaints limits the messages on the terminal. The logs have all.
const mostComplaints = 5

// hear returns what a line of a log says about the trainer, with all details, or nothing.
func (c *complaints) hear(line string) string {
	parts := strings.SplitN(line, "\t", 5) // time, level, name of the log, message, fields
	if len(parts) != 5 || parts[2] != worker.TrainerLog || parts[1] == "info" || parts[1] == "debug" {
		return ""
	}
	var fields struct {
		Error string `json:"error"`
	}
	if json.Unmarshal([]byte(parts[4]), &fields) != nil {
		return ""
	}
	text, fault := parts[3], parts[3]
	if fields.Error != "" {
		text += ": " + fields.Error
		fault, _, _ = strings.Cut(fields.Error, "\n")
	}
	fault = digits.ReplaceAllString(fault, "")
	if c.told[fault] || len(c.told) == mostComplaints {
		return ""
	}
	if c.told == nil {
		c.told = map[string]bool{}
	}
	if c.told[fault] = true; len(c.told) == mostComplaints {
		text += "\n  further ones are only in the logs"
	}
	return text
}
