package config

import (
	"cmp"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/kind"
)

// commandKeys hold a command, whose words may be absolute paths.
var commandKeys = []string{"problem.command", "aggregate.command", "selection.command"}

// MoveRunPaths returns the text of a run's config.yaml with each absolute path replaced by the
// result of move. The run stays the same run: checkpoints and logs know it by its first paths, which
// the file keeps for Shared. If no path changes, the result is nil.
func MoveRunPaths(text []byte, move func(key, path string) string) ([]byte, error) {
	root, err := parseYAML(text)
	if err != nil || root == nil {
		return nil, err
	}
	_, stored := readConfigSource(storedConfigName, text)
	hasMoved := false
	walkValues(root, "", func(key string, value *yaml.Node) {
		before := copyPaths(value)
		movePaths(key, value, func(path string) string {
			if !filepath.IsAbs(path) {
				return path
			}
			return move(key, path)
		})
		if formatOnOneLine(value) == formatOnOneLine(before) {
			return
		}
		hasMoved, stored.movedFrom[key] = true, cmp.Or(stored.movedFrom[key], before)
		*value = *copyPaths(value) // a list in block style cannot have a comment
		value.LineComment = movedMark + formatOnOneLine(stored.movedFrom[key])
	})
	if !hasMoved {
		return nil, nil
	}
	if at := keyIndex(root, originSection); at >= 0 {
		root.Content = slices.Delete(root.Content, at, at+2)
		stored.appendTo(root, true)
	}
	head := []byte(strings.Join(listHeadComments(text), ""))
	root.HeadComment, root.Content[0].HeadComment = "", ""
	body, err := yaml.Dump(root, yaml.WithIndent(2), yaml.WithLineWidth(-1))
	return append(head, body...), err
}

func walkValues(section *yaml.Node, prefix string, visit func(key string, value *yaml.Node)) {
	for i := 0; section.Kind == yaml.MappingNode && i < len(section.Content); i += 2 {
		key, value := prefix+section.Content[i].Value, section.Content[i+1]
		visit(key, value)
		walkValues(value, key+".", visit)
	}
}

// movePaths rewrites the paths in a key's value, if it has any.
func movePaths(key string, value *yaml.Node, to func(path string) string) {
	setText := func(n *yaml.Node, text string) {
		if text != n.Value {
			next := stringNode(text)
			n.Value, n.Style = next.Value, next.Style
		}
	}
	if slices.Contains(commandKeys, key) {
		for _, word := range value.Content {
			setText(word, to(word.Value))
		}
		return
	}
	for _, d := range allKeys() {
		if d.Name == key && d.IsLocated() && d.Type.Kind() == reflect.String && value.Kind == yaml.ScalarNode {
			located := reflect.New(d.Type)
			located.Elem().SetString(value.Value)
			located.Interface().(kind.Located).Move(to)
			setText(value, located.Elem().String())
			return
		}
	}
}

// formatOnOneLine formats a string or a list of strings as YAML that fits into a comment.
func formatOnOneLine(value *yaml.Node) string {
	if value.Kind == yaml.ScalarNode {
		return strconv.QuoteToGraphic(value.Value)
	}
	words := make([]string, len(value.Content))
	for i, word := range value.Content {
		words[i] = formatOnOneLine(word)
	}
	return "[" + strings.Join(words, ", ") + "]"
}

// copyPaths copies a string or a list of strings, in the style in which weir writes them.
func copyPaths(value *yaml.Node) *yaml.Node {
	if value.Kind == yaml.ScalarNode {
		return stringNode(value.Value)
	}
	list := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, word := range value.Content {
		list.Content = append(list.Content, copyPaths(word))
	}
	return list
}
