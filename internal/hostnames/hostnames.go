// Package hostnames puts the names that a user has typed into what weir says of a prepared script's run. Nodes and workers
// know only numbers, and fields and folders keep those.
package hostnames

import (
	"maps"
	"regexp"
	"strconv"
	"strings"

	"weir/internal/finding"
)

// Names has the machines of a run. The zero value changes no text.
type Names struct {
	Clients   []string          `json:"clients"`   // by client: its machine, and its slot if that has several
	Processes map[string]string `json:"processes"` // the machine of each worker and node
}

// NameClient returns the machine of a client, or else its number.
func (n Names) NameClient(client int) string {
	if client >= 0 && client < len(n.Clients) {
		return n.Clients[client]
	}
	return "client " + strconv.Itoa(client)
}

// The pattern takes in what follows or precedes a name, where that shows that the name must stay.
var (
	namePattern = regexp.MustCompile(`\b[Cc]lient (\d+)(?: on worker-\d+)?\b|` +
		`\bclients (with failed rounds: )?(\d+(?:(?:, | and )\d+)*)( more)?\b|` +
		`(/|lead |\b(?:[Ww]orker|[Nn]ode) |\b)((?:worker|node)-\d+)(/|\.\w| on |\b)`)
	numberPattern = regexp.MustCompile(`\d+`)
)

// sitePattern matches the sites of which a finding speaks, but no name such as site-packages or site.yaml.
var sitePattern = regexp.MustCompile(`\b(a|some|other) site(s?(?:[ ,;']|$))`)

// Replace returns one of weir's sentences with machines in place of clients and workers. Paths and commands stay.
func (n Names) Replace(text string) string {
	if len(n.Clients) == 0 {
		return text
	}
	return namePattern.ReplaceAllStringFunc(text, func(match string) string {
		parts := namePattern.FindStringSubmatch(match)
		client, label, clients, more, before, process, after := parts[1], parts[2], parts[3], parts[4], parts[5], parts[6], parts[7]
		if label != "" {
			label = "machines " + label
		}
		switch machine := n.Processes[process]; {
		case client != "":
			return n.nameNumbers(client)
		case more != "" && strings.Contains(clients, " and "):
			listed, count, _ := strings.Cut(clients, " and ")
			return label + n.nameNumbers(listed) + " and " + count + more
		case clients != "":
			return label + n.nameNumbers(clients) + more
		case machine == "" || before == "/" || before == "lead " || after != "":
			return match
		case strings.HasPrefix(process, "node"): // its machine may go on training without it
			return process + " on " + machine
		default:
			return machine
		}
	})
}

func (n Names) nameNumbers(list string) string {
	return numberPattern.ReplaceAllStringFunc(list, func(number string) string {
		client, err := strconv.Atoi(number)
		if err != nil {
			return "client " + number
		}
		return n.NameClient(client)
	})
}

// ReplaceInFinding returns f with machines in its sentence. What the sentence quotes is not weir's, and stays.
func (n Names) ReplaceInFinding(f finding.Finding) finding.Finding {
	if _, hasSites := f.Evidence["sites"]; hasSites && len(n.Clients) > 0 { // it would name each machine twice
		brief := finding.Finding{Kind: f.Kind, Subject: f.Subject, Evidence: maps.Clone(f.Evidence)}
		delete(brief.Evidence, "sites")
		f.Text = brief.String()
	}
	text := f.String()
	if before, after, isQuoted := strings.Cut(text, f.Quote); isQuoted && f.Quote != "" {
		f.Text = n.replaceInSentence(before) + f.Quote + n.replaceInSentence(after)
	} else {
		f.Text = n.replaceInSentence(text)
	}
	return f
}

func (n Names) replaceInSentence(text string) string {
	if len(n.Clients) == 0 {
		return text
	}
	return n.Replace(sitePattern.ReplaceAllString(text, "$1 machine$2"))
}
