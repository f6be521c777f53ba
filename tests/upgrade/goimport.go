package main

import (
	"context"
	"fmt"
	"go/ast"
	gobuild "go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// sourceImporter reads the declarations of weir's packages from a source tree, so that no release needs to be compiled.
type sourceImporter struct {
	root      string
	libraries types.Importer
	files     *token.FileSet
	packages  map[string]*types.Package
}

func newSourceImporter(root string, libraries types.Importer) *sourceImporter {
	return &sourceImporter{root: root, libraries: libraries, files: token.NewFileSet(), packages: map[string]*types.Package{}}
}

func (s *sourceImporter) Import(path string) (*types.Package, error) {
	folder, isOwn := strings.CutPrefix(path, "weir/")
	if !isOwn {
		return s.libraries.Import(path)
	}
	if pkg := s.packages[path]; pkg != nil {
		return pkg, nil
	}
	found, err := gobuild.ImportDir(filepath.Join(s.root, folder), 0)
	if err != nil {
		return nil, err
	}
	var files []*ast.File
	for _, name := range found.GoFiles {
		file, err := parser.ParseFile(s.files, filepath.Join(found.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	// A release may use a library that today's tree has dropped. That matters only in a public signature, where apidiff reports it.
	checker := types.Config{Importer: s, IgnoreFuncBodies: true, Error: func(error) {}}
	s.packages[path], _ = checker.Check(path, s.files, files, nil) //nolint:errcheck // see above
	return s.packages[path], nil
}

// newLibraryImporter returns an importer of all that the packages of a module import, from Go's build cache.
func newLibraryImporter(ctx context.Context, module string, packages []string) (types.Importer, error) {
	args := append([]string{"list", "-e", "-export", "-deps", "-buildvcs=false", "-f", "{{.ImportPath}} {{.Export}}"}, packages...)
	out, err := newGoCommand(module).output(ctx, "go", args...)
	exports := map[string]string{}
	for line := range strings.Lines(out) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("package %s is missing or does not compile", path)
		}
		return os.Open(exports[path])
	}), err
}
