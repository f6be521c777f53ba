package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Most tests are the same in several releases. Each runs against today's build, so one run of it says all.

// inputFolders hold what a released test may read. A test names an entry of such a folder.
var inputFolders = []struct {
	path        string
	mention     string // a test that reads the folder has this word, if it is not empty
	isByStem    bool   // a test may name an entry without its extension
	isOwnToKind string // the extension of the only tests that read the folder, if it is not empty
}{
	{"python/tests", "", true, ".py"},
	{"python/tests/trainers", "", true, ".py"},
	{"cli/testdata", "", false, ".txtar"},
	{"examples", "examples", true, ".py"},
	{"configs", "configs", true, ""},
	{"docs", "docs", false, ".py"},
	{"python", "", false, ".py"},
	{"trainer", "", false, ".py"},
}

var (
	// wordPattern matches a word, a file name, or the beginning of one that a format string completes.
	wordPattern = regexp.MustCompile(`[\w-]+(\.\w+|\{)?`)
	// prosePattern matches a docstring or a comment, which cite files that no test reads.
	prosePattern   = regexp.MustCompile(`(?m)^[ \t]*("""[A-Z](?s:.*?)"""|#.*)|  # .*`)
	listingPattern = regexp.MustCompile(`glob\(|iterdir\(|listdir\(|copytree\(`)
)

// testInputs collects the files that decide what a test does, besides the build under test.
type testInputs struct {
	source  fs.FS
	kind    string            // the extension of the test's file
	digests map[string]string // by path
}

// hashTest returns a digest of a test's file, its conftest.py, and the helpers, configs and examples that they name.
// It rather covers too much: that costs time, while too little would skip a test.
func hashTest(source fs.FS, file string) string {
	in := testInputs{source, path.Ext(file), map[string]string{}}
	switch {
	case strings.HasPrefix(file, "examples/"):
		in.addTree(path.Dir(file))
		in.addFile("examples/conftest.py")
	case in.kind == ".py":
		in.addFile("python/tests/conftest.py")
	}
	in.addFile(file)
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, file, in.digests))) // fmt sorts the keys
}

func (in testInputs) addTree(root string) {
	fs.WalkDir(in.source, root, func(name string, entry fs.DirEntry, err error) error { //nolint:errcheck // the function returns no error
		switch {
		case err != nil:
		case entry.Name() == "__pycache__":
			return fs.SkipDir
		case !entry.IsDir():
			in.addFile(name)
		}
		return nil
	})
}

func (in testInputs) addFile(name string) {
	if in.digests[name] != "" {
		return
	}
	text, err := fs.ReadFile(in.source, name)
	if err != nil { // an older release lacks it
		return
	}
	in.digests[name] = fmt.Sprintf("%x", sha256.Sum256(text))
	if slices.Contains([]string{".py", ".sh", ".txtar", ".yaml"}, path.Ext(name)) {
		code := prosePattern.ReplaceAllString(string(text), "")
		if strings.HasPrefix(name, "examples/") && strings.Contains(code, "../") {
			code += " examples" // it may name a neighbour without that word
		}
		in.addNamedEntries(code)
	}
}

func (in testInputs) addNamedEntries(text string) {
	words, prefixes := map[string]bool{}, []string{}
	for _, word := range wordPattern.FindAllString(strings.ToLower(text), -1) {
		if prefix, isPrefix := strings.CutSuffix(word, "{"); isPrefix && len(prefix) > 2 {
			prefixes = append(prefixes, prefix)
		}
		words[word], words[cutExtension(word)] = true, true
	}
	for _, folder := range inputFolders {
		if folder.mention != "" && !words[folder.mention] || folder.isOwnToKind != "" && folder.isOwnToKind != in.kind {
			continue
		}
		isListed := folder.mention != "" && listingPattern.MatchString(text)
		entries, _ := fs.ReadDir(in.source, folder.path) //nolint:errcheck // an older release lacks the folder
		for _, entry := range entries {
			name, full := strings.ToLower(entry.Name()), path.Join(folder.path, entry.Name())
			isCompleted := slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
			isNamed := words[name] || folder.isByStem && (words[cutExtension(name)] || isCompleted)
			if (isNamed || isListed) && !slices.Contains(ignoredFolders, full) {
				in.addTree(full)
			}
		}
	}
}

// ignoredFolders are no input as a whole: today's package replaces the first, the next two are among inputFolders,
// and the last only tunes the garbage collector.
var ignoredFolders = []string{"python/weir", "python/tests", "python/tests/trainers", "python/tests/startup"}

func cutExtension(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

// dropDuplicates keeps the newest release's copy of each test, and prints the names of the others. isRunElsewhere has
// the digests of tests that need not run at all.
func dropDuplicates(checks []check, isRunElsewhere map[string]bool, out io.Writer) (kept []check) {
	keptNames, skipped := map[string]string{}, map[string][]string{}
	for _, c := range slices.Backward(checks) {
		switch name := keptNames[c.digest]; {
		case c.digest == "":
			kept = append(kept, c)
		case isRunElsewhere[c.digest]:
			const today = "today's own tests"
			skipped[today] = append(skipped[today], c.name)
		case name != "":
			skipped[name] = append(skipped[name], c.name)
		default:
			kept, keptNames[c.digest] = append(kept, c), c.name
		}
	}
	for _, name := range slices.Sorted(maps.Keys(skipped)) {
		fmt.Fprintf(out, "skipped, as the same as %s: %s\n", name, strings.Join(slices.Sorted(slices.Values(skipped[name])), " "))
	}
	slices.Reverse(kept)
	return kept
}

// hashOwnTests returns the digests of a source tree's testscripts and Python tests, which the steps test, long and python of CI run.
func hashOwnTests(source fs.FS) map[string]bool {
	digests := map[string]bool{}
	for _, pattern := range []string{testscriptsPattern, packageTestsPattern, exampleTestsPattern} {
		files, _ := fs.Glob(source, pattern) //nolint:errcheck // the patterns are valid
		for _, file := range files {
			digests[hashTest(source, file)] = true
		}
	}
	return digests
}
