package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"

	"weir/internal/bom"
)

// These limits apply to every user-written YAML file. A file that exceeds one is rejected before it
// can use much memory.
const (
	maxFileBytes      = 16 << 20
	maxNestingDepth   = 64
	maxLines          = 1_000_000
	maxYAMLValues     = 1_000_000 // keys plus list elements
	maxKeys           = 100_000
	maxReportedErrors = 20 // further errors are dropped
)

// stdinPath is the path that stands for standard input.
const stdinPath = "-"

// ReadFile returns the text of a YAML file in UTF-8, without a byte order mark.
func ReadFile(path string) ([]byte, error) {
	if isQuickstart(path) {
		return []byte(Quickstart), nil
	}
	f, err := os.Stdin, error(nil)
	if path != stdinPath {
		f, err = os.Open(path)
	}
	if err != nil {
		if p, ok := errors.AsType[*os.PathError](err); ok {
			err = p.Err
		}
		return nil, err
	}
	defer f.Close() //nolint:errcheck // nothing was written
	b, err := io.ReadAll(io.LimitReader(bom.Reader(f), maxFileBytes+1))
	if err == nil && len(b) > maxFileBytes {
		return nil, errFileTooLarge
	}
	return bytes.TrimPrefix(b, []byte("\ufeff")), err
}

var errFileTooLarge = fmt.Errorf("is larger than the limit of %d MiB for a config", maxFileBytes>>20)

// checkSizeLimits rejects a text with too many lines, keys or values. It counts punctuation instead
// of parsing, so it can overcount within long strings, but never undercounts.
func checkSizeLimits(text []byte) error {
	lines := bytes.Count(text, []byte("\n"))
	keys := bytes.Count(text, []byte(": ")) + bytes.Count(text, []byte(":\n")) + bytes.Count(text, []byte("? "))
	values := bytes.Count(
		text,
		[]byte(","),
	) + bytes.Count(
		text,
		[]byte("["),
	) + bytes.Count(
		text,
		[]byte("{"),
	) + bytes.Count(
		text,
		[]byte("- "),
	) + keys
	switch {
	case len(text) > maxFileBytes:
		return errFileTooLarge
	case lines > maxLines:
		return fmt.Errorf("has more than %d lines", maxLines)
	case keys > maxKeys:
		return fmt.Errorf("has more than %d keys", maxKeys)
	case values > maxYAMLValues:
		return fmt.Errorf("has more than %d values", maxYAMLValues)
	}
	return nil
}

// yamlDirective matches a leading version directive such as %YAML 1.2, which is ignored.
var yamlDirective = regexp.MustCompile(`\A(?:[ \t]*(?:#[^\n]*)?\r?\n)*%YAML +1\.\d+`)

// parseYAML returns the root node of a YAML text, or nil if the text is empty.
func parseYAML(text []byte) (*yaml.Node, error) {
	if err := checkSizeLimits(text); err != nil {
		return nil, err
	}
	if at := yamlDirective.FindIndex(text); at != nil {
		text = bytes.Replace(text, []byte("%"), []byte("#"), 1)
	}
	root, err := parseDocument(text)
	if bytes.Contains(text, []byte("\u00a0")) && (err != nil || hasMisplacedNBSP(root)) {
		return parseDocument(bytes.ReplaceAll(text, []byte("\u00a0"), []byte(" ")))
	}
	return root, err
}

// hasMisplacedNBSP reports whether no-break spaces, typically pasted from a web page, appear where
// YAML expects ordinary spaces. Inside a string they are normal characters.
func hasMisplacedNBSP(n *yaml.Node) bool {
	if n == nil {
		return false
	}
	if n.Kind == yaml.ScalarNode && !isQuoted(n) {
		return strings.Trim(n.Value, "\u00a0") != n.Value || strings.Contains(n.Value, ":\u00a0") || strings.Contains(n.Value, "\u00a0#")
	}
	return slices.ContainsFunc(n.Content, hasMisplacedNBSP)
}

// parseDocument parses a text that contains at most one non-empty YAML document.
func parseDocument(text []byte) (*yaml.Node, error) {
	in, err := yaml.NewLoader(
		bytes.NewReader(text),
		yaml.WithUniqueKeys(false),
		yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthValue(maxNestingDepth))),
	)
	if err != nil {
		return nil, err
	}
	var body *yaml.Node
	for {
		doc := yaml.Node{}
		err := in.Load(&doc)
		if errors.Is(err, io.EOF) {
			return body, nil
		} else if err != nil {
			return nil, newSyntaxError(text, err)
		}
		if len(doc.Content) == 0 || doc.Content[0].Kind == yaml.ScalarNode && doc.Content[0].Value == "" && !isQuoted(doc.Content[0]) {
			continue // skip empty documents
		}
		if body != nil {
			return nil, &syntaxError{doc.Content[0].Line, "a config must be a single YAML document: remove the --- separator"}
		}
		body = doc.Content[0]
	}
}

// syntaxError reports invalid YAML, or YAML that configs do not support.
type syntaxError struct {
	line int
	text string
}

func (e *syntaxError) Error() string { return e.text }

// newSyntaxError adds a line to a parser error. An unterminated construct gets the last line.
func newSyntaxError(text []byte, err error) error {
	var at *yaml.LoadError
	if !errors.As(err, &at) {
		return fmt.Errorf("is not YAML: %w", err)
	}
	last := bytes.Count(bytes.TrimSpace(text), []byte("\n")) + 1
	line, message := min(at.Mark.Line, last), at.Message
	lineText := string(bytes.Split(text, []byte("\n"))[max(line, 1)-1])
	switch indent := lineText[:len(lineText)-len(strings.TrimLeft(lineText, " \t"))]; {
	case strings.Contains(message, "max depth"):
		return &syntaxError{line, fmt.Sprintf("is nested more than %d deep", maxNestingDepth)}
	case strings.Contains(indent, "\t"):
		return &syntaxError{line, "is indented with a tab: YAML requires spaces"}
	case strings.HasPrefix(lineText[len(indent):], "```"):
		return &syntaxError{line, "is a Markdown code fence: remove the line"}
	}
	if at.ContextMsg != "" {
		message = at.ContextMsg + ": " + message
	}
	return &syntaxError{line, "is not YAML: " + message}
}
