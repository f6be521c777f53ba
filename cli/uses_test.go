package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/internal/suite"
	"weir/kind"
)

// A key that the chosen kind does not use is a fault with its line, whichever it is: the table of
// uses is gone through.
func TestEveryUnusedKeyIsAFault_Long(t *testing.T) {
	suite.Long(t)
	weir, err := exec.LookPath("weir")
	if err != nil {
		t.Fatal(err) // testscript puts it there
	}
	for i, u := range config.Uses() {
		if !suite.IsSampled(i, 4) {
			continue
		}
		t.Run(u.Key, func(t *testing.T) {
			t.Parallel()
			other := otherKind(t, u)
			text := yamlOf(u.By, other) + yamlOf(u.Key, example(t, u.Key))
			if section := u.By[:strings.LastIndex(u.By, ".")+1]; strings.HasPrefix(u.Key, section) { // a section is written once
				last := strings.Count(section, ".")
				text = yamlOf(u.By, other) + strings.Join(strings.SplitAfter(yamlOf(u.Key, example(t, u.Key)), "\n")[last:], "")
			}
			file := filepath.Join(t.TempDir(), "x.yaml")
			if err := os.WriteFile(file, []byte(text), 0o666); err != nil {
				t.Fatal(err)
			}
			run := exec.Command(weir, "sim", "x.yaml")
			run.Dir = filepath.Dir(file)
			said, err := run.CombinedOutput()
			exit := new(exec.ExitError)
			want := fmt.Sprintf("x.yaml:%d: %s: ", strings.Count(text, "\n"), u.Key)
			if !errors.As(err, &exit) || exit.ExitCode() != 2 || !strings.Contains(string(said), want) ||
				!strings.Contains(string(said), "needs "+u.By+" "+u.For[0]) {
				t.Errorf("%s%s%v, want exit status 2 and %s... needs %s", text, said, err, want, u.By)
			}
		})
	}
}

// otherKind is a kind that does not use the key.
func otherKind(t *testing.T, u config.Use) string {
	t.Helper()
	by := described(t, u.By)
	for _, member := range by.List().Members {
		if !slices.Contains(u.For, member.Name) {
			return member.Name
		}
	}
	t.Fatalf("%s is used whatever %s is", u.Key, u.By)
	return ""
}

// yamlOf is YAML that sets one key, a line for each section on the way.
func yamlOf(key, value string) string {
	var text strings.Builder
	names := strings.Split(key, ".")
	for depth, name := range names {
		text.WriteString(strings.Repeat("  ", depth) + name + ":")
		if depth == len(names)-1 {
			text.WriteString(" " + value)
		}
		text.WriteString("\n")
	}
	return text.String()
}

// example is a value that a key may have: its default, or something like it.
func example(t *testing.T, key string) string {
	t.Helper()
	switch k := described(t, key); {
	case k.IsSection():
		return "{}"
	case k.Type.Kind() == reflect.Slice:
		return "[1]"
	case k.Type.Kind() == reflect.String:
		return "'" + k.Default.String() + "'"
	default:
		return kind.Text(k.Default)
	}
}

func described(t *testing.T, key string) kind.Described {
	t.Helper()
	all := config.Describe()
	i := slices.IndexFunc(all, func(d kind.Described) bool { return d.Name == key })
	if i < 0 {
		t.Fatalf("there is no key %s", key)
	}
	return all[i]
}
