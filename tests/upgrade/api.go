package main

import (
	"context"
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// comparison has the newest release and today's build.
type comparison struct {
	release release
	old     build // it has no binary
	today   build
}

func (p comparison) listAPIChecks() []check {
	return []check{
		{name: "api/go", run: p.compareGoAPI},
		{name: "api/python", needsPython: true, run: p.comparePythonAPI},
		{name: "api/commands", run: p.compareCommands},
		{name: "api/keys", run: p.compareKeys},
		{name: "api/configs", run: p.loadShippedConfigs},
		{name: "api/module", slow: true, run: p.testModule},
	}
}

// compareGoAPI runs apidiff over the packages that the release's own page calls public, and over
// the types of other packages that their users can reach.
func (p comparison) compareGoAPI(ctx context.Context, _ string) ([]difference, error) {
	page, err := os.ReadFile(filepath.Join(p.old.sourceDir, releasesPage))
	if err != nil {
		return nil, err
	}
	_, section, _ := strings.Cut(string(page), "## Go packages")
	section, _, _ = strings.Cut(section, "\n## ")
	var public []string
	for _, link := range regexp.MustCompile(`\]\(\.\./(\w+)\)`).FindAllStringSubmatch(section, -1) {
		public = append(public, "weir/"+link[1])
	}
	if len(public) == 0 {
		return nil, errors.New("the release's " + releasesPage + " lists no Go packages")
	}
	libraries, err := newLibraryImporter(ctx, p.today.sourceDir, public)
	if err != nil {
		return nil, err
	}
	old, today := newSourceImporter(p.old.sourceDir, libraries), newSourceImporter(p.today.sourceDir, libraries)
	differences, err := diffPackages(old, today, public)
	if err != nil {
		return nil, err
	}
	leaks, err := findUnnameableTypes(today, public)
	return append(differences, leaks...), err
}

// findUnnameableTypes returns the types of internal packages that a public signature has, and for which
// no public package has an alias. Another module could not declare a variable of such a type.
func findUnnameableTypes(today types.Importer, public []string) (leaks []difference, err error) {
	reached, err := findReachableTypes(today, public)
	if err != nil {
		return nil, err
	}
	for _, path := range public {
		pkg, _ := today.Import(path) //nolint:errcheck // findReachableTypes has imported it
		for _, name := range pkg.Scope().Names() {
			alias, isAlias := pkg.Scope().Lookup(name).(*types.TypeName)
			if named, isNamed := types.Unalias(pkg.Scope().Lookup(name).Type()).(*types.Named); isAlias && isNamed && alias.Exported() {
				delete(reached[named.Obj().Pkg().Path()], named.Obj().Name())
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(reached)) {
		for _, name := range slices.Sorted(maps.Keys(reached[path])) {
			if strings.Contains(path, "/internal/") {
				leaks = append(leaks, difference{item: path + "." + name, detail: "is in a public signature: give it an alias in a public package"})
			}
		}
	}
	return leaks, nil
}

// apidiffNamePattern finds the top-level name in a message of apidiff, such as "(*Run).Close:
// removed".
var apidiffNamePattern = regexp.MustCompile(`^\(?\*?(\w+)`)

func findReachableTypes(packages types.Importer, public []string) (publiclyReachableTypes, error) {
	reached := publiclyReachableTypes{}
	for _, path := range public {
		pkg, err := packages.Import(path)
		if err != nil {
			return nil, err
		}
		reached[path] = map[string]bool{}
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				reached.visit(pkg.Scope().Lookup(name).Type())
			}
		}
	}
	return reached, nil
}

func diffPackages(old, today types.Importer, public []string) (differences []difference, err error) {
	reached, err := findReachableTypes(old, public)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(reached)) {
		before, errBefore := old.Import(path)
		after, errAfter := today.Import(path)
		if err := errors.Join(errBefore, errAfter); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		for _, change := range apidiff.Changes(before, after).Changes {
			name := apidiffNamePattern.FindStringSubmatch(change.Message)
			if change.Compatible || name != nil && !slices.Contains(public, path) && !reached[path][name[1]] {
				continue
			}
			item, detail, _ := strings.Cut(change.Message, ": ")
			item = strings.TrimPrefix(path, "weir/") + "." + strings.ReplaceAll(item, " ", "")
			differences = append(differences, difference{item: item, detail: detail})
		}
	}
	return differences, nil
}

// publiclyReachableTypes has the names of weir's types that occur in a public signature, by
// package.
type publiclyReachableTypes map[string]map[string]bool

func (r publiclyReachableTypes) visit(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			r.visit(argument)
		}
		pkg, name := t.Obj().Pkg(), t.Obj().Name()
		if pkg == nil || !strings.HasPrefix(pkg.Path(), "weir/") || r[pkg.Path()][name] {
			return
		}
		if r[pkg.Path()] == nil {
			r[pkg.Path()] = map[string]bool{}
		}
		r[pkg.Path()][name] = true
		r.visit(t.Underlying())
		for method := range t.Methods() {
			r.visitExported(method)
		}
	case *types.Struct:
		for field := range t.Fields() {
			if field.Exported() || field.Embedded() {
				r.visit(field.Type())
			}
		}
	case *types.Interface:
		for method := range t.Methods() {
			r.visitExported(method)
		}
	case *types.Signature:
		for _, v := range slices.Concat(slices.Collect(t.Params().Variables()), slices.Collect(t.Results().Variables())) {
			r.visit(v.Type())
		}
	case *types.Map:
		r.visit(t.Key())
		r.visit(t.Elem())
	case interface{ Elem() types.Type }: // pointers, slices, arrays and channels
		r.visit(t.Elem())
	}
}

func (r publiclyReachableTypes) visitExported(method *types.Func) {
	if method.Exported() {
		r.visit(method.Type())
	}
}

// comparePythonAPI has python_api.py describe the release's package, and compare today's with it.
func (p comparison) comparePythonAPI(ctx context.Context, dir string) (differences []difference, err error) {
	script := filepath.Join(p.today.sourceDir, "tests", "upgrade", "python_api.py")
	if _, err := p.old.commandInDir(dir).output(ctx, p.old.python, script, "describe", "api.json"); err != nil {
		return nil, err
	}
	out, err := p.today.commandInDir(dir).output(ctx, p.today.python, script, "compare", "api.json")
	for line := range strings.Lines(out) {
		item, detail, _ := strings.Cut(strings.TrimSpace(line), ": ")
		differences = append(differences, difference{item: item, detail: detail})
	}
	return differences, err
}

// testModule runs the tests of the release's examples/extend, with today's tree as its weir.
func (p comparison) testModule(ctx context.Context, dir string) ([]difference, error) {
	if err := p.release.extract(ctx, dir, "examples/extend"); err != nil {
		return nil, err
	}
	module := command{dir: filepath.Join(dir, "examples", "extend"), timeout: buildTimeout}
	if _, err := module.output(ctx, "go", "mod", "edit", "-replace", "weir="+p.today.sourceDir); err != nil {
		return nil, err
	}
	// Today's weir may need other libraries, which its users add with go mod tidy.
	sums, err := os.ReadFile(filepath.Join(p.today.sourceDir, "go.sum"))
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(module.dir, "go.sum"), sums, 0o666); err != nil {
		return nil, err
	}
	_, err = module.output(ctx, "go", "test", "-mod=mod", "-count=1", ".")
	return nil, err
}
