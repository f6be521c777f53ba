package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"weir/kind"
)

// known lists the data sets with a name: each is a folder in the data folder, with a file format.
var known = map[string]string{
	"mnist":         "idx:mnist",
	"fashion-mnist": "idx:fashion-mnist",
	"a9a":           "libsvm:a9a/a9a",
	"w8a":           "libsvm:w8a/w8a",
	"shakespeare":   "text:shakespeare/input.txt",
}

// spread is a Format that may read other files than the one at its path.
type spread interface {
	others(path string) []string // some may be missing
}

// Format is a file format for data sets.
type Format interface {
	// Read reads the data set at path. Errors fit on one line and name the file.
	Read(path string, opt Options) (*Set, error)
}

// Formats is the table of all data set formats.
var Formats = kind.NewTable("data set format", csvFile, idx, libsvm, npzFile, text)

// Name is a data set's name in a config: synthetic, a known name, or FORMAT:PATH, such as
// libsvm:rows.
type Name string

// Move implements kind.Located.
func (n *Name) Move(to func(path string) string) {
	if form, path, isFile := strings.Cut(string(*n), ":"); isFile && path != "" {
		parts := listed.Split(path, -1)
		for i := range parts {
			parts[i] = to(parts[i])
		}
		*n = Name(form + ":" + strings.Join(parts, ", csv:"))
	}
}

// Check returns an error if n cannot be the name of a data set.
func (n Name) Check() error {
	form, path, isFile := strings.Cut(string(n), ":")
	_, known := Formats.Find(form)
	switch {
	case n == "":
		return fmt.Errorf("must be synthetic, a name that `weir data list` shows, %s", files())
	case isFile && (path == "" || !known):
		return fmt.Errorf("must be %s", files())
	}
	return nil
}

// Files returns the paths that the data set is read from, compressed or not. Those of a named set
// are left out: weir data get has verified them.
func (n Name) Files() []string {
	form, path, isFile := strings.Cut(string(n), ":")
	if !isFile {
		return nil
	}
	path = strings.TrimSuffix(path, ".gz")
	files := []string{path}
	if f, err := Formats.Get(form); err == nil {
		if s, is := f.(spread); is {
			files = append(files, s.others(path)...)
		}
	}
	for _, file := range files {
		files = append(files, file+".gz")
	}
	return files
}

// files returns the form of names for data sets in files, FORMAT:PATH for each format.
func files() string {
	names := Formats.Names()
	for i := range names {
		names[i] += ":PATH"
	}
	return kind.Or(names)
}

// Options are the inputs of a data set besides its name.
type Options struct {
	Folder  string // folder of the named data sets, with a folder for each
	Seed    uint64 // synthetic: draws the samples
	Context int    // text: number of symbols in a sample

	Label      string // table: the column with the classes; empty for the one called so, or the last
	Clients    string // table: the column that says whose a row is; empty for the one called client
	Missing    string // table: Refuse, Drop or Mean; empty for Refuse
	Categories string // table: Refuse, Columns or Drop; empty for Refuse

	// FirstReader reads files as 0.1.0 did, faults included, for the runs that it began.
	FirstReader bool
	// Unchecked takes tables as they are, as 0.1.0 and 0.2.0 did: it trains on held-out files and on
	// columns that encode the label.
	Unchecked bool
}

// describesTable reports whether an option for tables has another value than its default.
func (o Options) describesTable() bool {
	return o.Label != "" || o.Clients != "" || cmp.Or(o.Missing, Refuse) != Refuse || cmp.Or(o.Categories, Refuse) != Refuse
}

// Open reads the data set of a Name. Errors fit on one line and describe a valid value.
func Open(name string, opt Options) (*Set, error) {
	if name == "synthetic" {
		return synthetic(opt.Seed), nil
	}
	form, path, isFile := strings.Cut(name, ":")
	path = strings.TrimSuffix(path, ".gz") // files are found with and without this suffix
	if !isFile {
		place, found := known[name]
		if !found {
			names := slices.Sorted(maps.Keys(known))
			return nil, fmt.Errorf("must be synthetic, %s, or %s", strings.Join(names, ", "), files())
		}
		form, path, _ = strings.Cut(place, ":")
		path = filepath.Join(opt.Folder, path)
	}
	format, err := Formats.Get(form)
	if err != nil {
		return nil, err
	}
	set, err := format.Read(path, opt)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !isFile:
		return nil, fmt.Errorf("%w; get it with: weir data get %s (or say where data sets lie: --data DIR or WEIR_DATA)", err, name)
	case err == nil:
		if set.Name = cmp.Or(set.Name, filepath.Base(path)); !isFile {
			set.Name = name
		}
		err = set.check()
	}
	if _, isTable := format.(CSV); isTable && err != nil {
		return nil, nameForeignFormat(path, err)
	}
	return set, err
}
