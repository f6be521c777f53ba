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

// migrate converts a config that an earlier release has stored, so that it means today what it meant
// then. Only the keys that such a config lacks are left to upgradeStoredConfig.
func (s *source) migrate(o *storedOrigin, hasOriginSection bool) {
	isOfRun := s.values.isResolved() && filepath.Base(s.file) == storedConfigName
	if isOfRun && o.rules == semantics.Release010 && !hasOriginSection {
		for _, key := range freeFormSections() { // 0.1.0 wrote 1000.0 for a value that its trainer got as an integer
			rewriteWholeFloats(s.values[key].node)
		}
	}
	// Up to 0.4.0, no config states what fedbuff with an update memory means.
	switch {
	case o.policy != meansWhatIsSet || o.rules > semantics.Release040:
	case o.rules == semantics.Release040:
		o.policy = meansAdaptive
	case o.listsDefaults || isOfRun:
		o.policy = meansFedBuff
	}
}

// rewriteWholeFloats turns each whole number among the values below n into an integer.
func rewriteWholeFloats(n *yaml.Node) {
	if n == nil {
		return
	}
	if n.Kind == yaml.ScalarNode && !isQuoted(n) {
		n.Value = normaliseInteger(n.Value)
	}
	for i, child := range n.Content {
		if isKey := n.Kind == yaml.MappingNode && i%2 == 0; !isKey {
			rewriteWholeFloats(child)
		}
	}
}

// The comments of a stored config. They state the content of originSection in a file without it: up to
// release 0.5.0 in config.yaml, and up to 0.9.0 in a bundle.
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
func readOriginComments(text []byte, file settings) storedOrigin {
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
	switch {
	case slices.Contains(head, adaptiveComment):
		o.policy = meansAdaptive
	case slices.Contains(head, fedBuffComment):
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
