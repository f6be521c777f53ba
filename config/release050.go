package config

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/semantics"
	"weir/ledger"
)

// Releases up to 0.5.0 refuse originSection, and state its content in comments. So do the configs
// that their processes must read: those of their own runs, of logs and of bundles.

// The comments that those releases parse.
const (
	defaultMarksHeader            = `# Values with the mark "default" follow from the others. A changed one counts as chosen.`
	semanticsVersionCommentFormat = "# The run began under rules %d.\n"
	adaptiveComment               = "# Here fedbuff stands for the adaptive policy.\n"
	fedBuffComment                = "# Here fedbuff closes each version at aggregate.size.\n"

	defaultMark           = "# default"
	simulationDefaultMark = "# default of simulations"
	movedMark             = "# moved from " // the first value follows
)

// readOriginComments returns the origin of a file without originSection.
func readOriginComments(path string, text []byte, file settings) storedOrigin {
	head := listHeadComments(text)
	o := storedOrigin{listsDefaults: slices.Contains(head, defaultMarksHeader+"\n"), movedFrom: map[string]*yaml.Node{}}
	if o.rules = file.inferRules(); o.listsDefaults { // release 0.2.0 marked defaults, and stated no rules
		o.rules = max(o.rules, semantics.Release020)
	}
	for _, line := range slices.Backward(head) {
		fmt.Sscanf(line, semanticsVersionCommentFormat, &o.rules) //nolint:errcheck // most lines are other comments
	}
	for key, own := range file {
		switch comment := own.node.LineComment; {
		case comment == defaultMark:
			o.defaults = append(o.defaults, key)
		case comment == simulationDefaultMark:
			o.simulationDefaults = append(o.simulationDefaults, key)
		case strings.HasPrefix(comment, movedMark):
			if first, err := parseYAML([]byte(comment[len(movedMark):])); err == nil && first != nil {
				o.movedFrom[key] = copyPaths(first)
			}
		}
	}
	// The config.yaml of an earlier release's run means what that release ran.
	switch {
	case slices.Contains(head, adaptiveComment):
		o.policy = meansAdaptive
	case slices.Contains(head, fedBuffComment):
		o.policy = meansFedBuff
	case semantics.Has(o.rules, semantics.StatedFedBuff):
	case semantics.Has(o.rules, semantics.CautiousSteps):
		o.policy = meansAdaptive
	case o.listsDefaults || file.isResolved() && filepath.Base(path) == storedConfigName:
		o.policy = meansFedBuff
	}
	return o
}

// listHeadComments returns the comment lines with which a file begins, each with a plain line break.
func listHeadComments(text []byte) (head []string) {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); !bytes.HasPrefix(line, []byte("#")) {
			break
		}
		head = append(head, string(line)+"\n")
	}
	return head
}

// inferRules tells the release of a resolved config by the newest key that it has. That serves a file
// that has lost its comments.
func (s settings) inferRules() ledger.Rules {
	switch {
	case !s.isResolved():
	case s.has("compress.down.format"):
		return semantics.Release050
	case s.has("aggregate.groups"):
		return semantics.Release040
	case s.has("problem.task"):
		return semantics.Release030
	case s.has("aggregate.combine"):
		return semantics.Release020
	}
	return semantics.Release010
}
