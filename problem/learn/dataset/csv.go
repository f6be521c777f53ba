package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"weir/kind"
	"weir/problem/learn/dataset/table"
)

const maxValues = 1 << 30 // numbers of samples that are stored densely: 4 GiB

// CSV is the format of tables: a row is a sample. Features are standardised to mean 0 and variance
// 1 over the training rows, column by column.
type CSV struct{}

var csvFile = kind.Kind[Format]{
	Name: "csv", Doc: "a table, or one for each client (a list, a folder, or wards/*.csv); test.csv tests train.csv", Default: CSV{},
}

func (CSV) others(path string) (files []string) {
	all, _ := tables(path) //nolint:errcheck // reading them says why
	for _, file := range all {
		if file != path {
			files = append(files, file)
		}
		files = append(files, testFile(file))
	}
	return files
}

// Read implements Format.
func (CSV) Read(path string, opt Options) (*Set, error) {
	files, err := tables(path)
	if err != nil {
		return nil, err
	}
	if opt.FirstReader && slices.Equal(files, []string{path}) && !opt.describesTable() { // else 0.1.0 has not read it
		return readFirstCSV(path)
	}
	f := &frame{Options: opt}
	var tests map[string]string
	if chosen := listed.MatchString(path) || files[0] == path; !chosen && !opt.Unchecked {
		var unused []string
		if files, tests, unused, err = separateHeldOut(files); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if unused != nil {
			f.notes = append(f.notes, "left out as held-out data: "+some(unused))
		}
	}
	for _, file := range files {
		p, err := f.read(file)
		if err != nil {
			return nil, err
		}
		f.train = append(f.train, p)
		if test := cmp.Or(tests[file], testFile(file)); test != file {
			p, err := f.read(test)
			switch {
			case errors.Is(err, fs.ErrNotExist):
			case err != nil:
				return nil, err
			case p.at[f.label] < 0 || p.of(f.label).Missing == p.Rows:
				f.notes = append(f.notes, fmt.Sprintf("%s has no labels, and tests nothing", filepath.Base(test)))
			default:
				f.test = append(f.test, p)
			}
		}
	}
	set, err := f.set()
	if err == nil && len(files) > 1 {
		set.Name = fmt.Sprintf("%s and %d more", filepath.Base(files[0]), len(files)-1)
	}
	return set, err
}

// read reads a table, and finds the columns of the first one in it.
func (f *frame) read(path string) (*piece, error) {
	p := &piece{path: path}
	foreign := false
	source := func(read func(io.Reader) error) (err error) {
		foreign, err = readText(path, read)
		return err
	}
	var err error
	p.Table, err = table.Read(source, func(l *table.Layout) ([]int, error) { return f.arrange(p, l) })
	if err != nil {
		if strings.HasPrefix(err.Error(), path) || errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if foreign {
		p.Notes = append(p.Notes, asWindows)
	}
	for _, note := range p.Notes {
		if len(f.train) > 0 {
			note = filepath.Base(path) + ": " + note
		}
		f.notes = append(f.notes, note)
	}
	return p, nil
}

// arrange finds the columns of the first table in another. It returns those with the classes and
// the clients.
func (f *frame) arrange(p *piece, l *table.Layout) (texts []int, err error) {
	if len(f.train) == 0 {
		if f.label, f.client, err = f.roles(l); err != nil {
			return nil, err
		}
		f.first = l
	}
	same := len(l.Names) == len(f.first.Names) && (!l.Named || slices.EqualFunc(l.Names, f.first.Names, strings.EqualFold))
	p.at = make([]int, len(f.first.Names))
	for i, name := range f.first.Names {
		if p.at[i] = i; same {
			continue
		}
		if p.at[i], err = find(l.Names, name); err != nil {
			return nil, err
		}
	}
	texts = []int{p.at[f.label]}
	if f.client >= 0 {
		texts = append(texts, p.at[f.client])
	}
	if len(f.train) > 0 {
		for i := range f.train[0].Columns {
			if f.train[0].Columns[i].Text {
				texts = append(texts, p.at[i])
			}
		}
	}
	return slices.DeleteFunc(texts, func(i int) bool { return i < 0 }), nil
}

// find returns the place of a column by its name, in any letter case if need be; -1 if there is
// none.
func find(names []string, name string) (int, error) {
	for _, equal := range []func(a, b string) bool{func(a, b string) bool { return a == b }, strings.EqualFold} {
		same := func(n string) bool { return equal(n, name) }
		if i := slices.IndexFunc(names, same); i >= 0 {
			if slices.ContainsFunc(names[i+1:], same) {
				return 0, fmt.Errorf("has several columns called %q: must have different names", name)
			}
			return i, nil
		}
	}
	return -1, nil
}
