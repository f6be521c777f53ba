package sourcecode

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// maxRoots limits the folders in which a module is looked up.
const maxRoots = 64

var (
	commentPattern = regexp.MustCompile(`(?m)#.*$`)
	importPattern  = regexp.MustCompile(`(?m)(?:^|[;:])[ \t]*(?:from[ \t]+([\pL\w.]+)[ \t]+)?import[ \t]*(\([^)]*\)|[ \t][^;\n]+)`)
	// The next two match the calls whose modules are known only when the program runs.
	importByNamePattern = regexp.MustCompile(`\b(import_module|__import__)\b|\binstantiate\(`)
	runByPathPattern    = regexp.MustCompile(`\b(spec_from_file_location|run_path|run_module|exec_module|load_module)\(`)
	// hidesModulesPattern matches what can keep a module out of the list that a program reports.
	hidesModulesPattern = regexp.MustCompile(`\b(multiprocessing|subprocess|(Process|Interpreter)PoolExecutor|joblib|sys\.modules)\b|\bexec\(`)
	// threadPoolPattern matches the parts of multiprocessing that start only threads, which share the list.
	threadPoolPattern = regexp.MustCompile(`(?m)\bmultiprocessing(\.dummy\b|\.pool\.ThreadPool\b|` +
		`(\.pool import ThreadPool| import dummy)( as \w+)?\s*(#.*)?$)`)
	// The next three match a search for modules, which finds a new file too.
	findModulesPattern   = regexp.MustCompile(`\b(iter_modules|walk_packages)\(`)
	listFolderPattern    = regexp.MustCompile(`\b(listdir|scandir|iterdir|walk|[ir]?glob)\(`)
	moduleFilePattern    = regexp.MustCompile(`\.py["']|__path__`)
	literalImportPattern = regexp.MustCompile(`\b(?:import_module|__import__)\(\s*["']([\pL\w.]+)["']`)
	componentPattern     = regexp.MustCompile(`(?m)^\s*(?:client|server)app\s*=\s*["']([\pL\w.]+):`)
	searchPathPattern    = regexp.MustCompile(`sys\.path\b.*`)
	stringPattern        = regexp.MustCompile(`["']([^"']*)["']`)
)

// listImports returns the modules that Python source may import. A name after "from x import" may be
// a module too. Relative names begin with dots.
func listImports(source string) (modules []string) {
	source = strings.NewReplacer("\\\r\n", " ", "\\\n", " ", "\ufeff", "").Replace(commentPattern.ReplaceAllString(source, ""))
	for _, m := range importPattern.FindAllStringSubmatch(source, -1) {
		prefix := m[1]
		if prefix != "" && !strings.HasSuffix(prefix, ".") {
			prefix += "."
		}
		for item := range strings.SplitSeq(strings.Trim(m[2], "()"), ",") {
			if name := strings.Fields(item); len(name) > 0 {
				modules = append(modules, prefix+name[0])
			}
		}
	}
	for _, m := range literalImportPattern.FindAllStringSubmatch(source, -1) {
		modules = append(modules, m[1])
	}
	return modules
}

// addImports adds the modules that the source of a file imports.
func (s *search) addImports(path, source string) {
	dir := filepath.Dir(path)
	for _, line := range searchPathPattern.FindAllString(source, maxRoots) {
		var parts []string
		for _, m := range stringPattern.FindAllStringSubmatch(line, -1) {
			parts = append(parts, m[1])
		}
		s.addRoot(s.resolve(filepath.Join(parts...)))
		for _, up := range []string{".", "..", "../.."} { // such a line usually starts from __file__
			s.addRoot(filepath.Join(dir, up, filepath.Join(parts...)))
		}
	}
	for _, module := range listImports(source) {
		name, roots := strings.TrimLeft(module, "."), s.roots
		if dots := len(module) - len(name); dots > 0 {
			roots = []string{filepath.Join(dir, strings.Repeat("../", dots-1))}
		}
		s.addModule(roots, name)
	}
	if importByNamePattern.MatchString(source) {
		s.importsByName, s.importersByName = true, append(s.importersByName, path)
	}
	s.runsByPath = s.runsByPath || runByPathPattern.MatchString(source)
	s.mayHideModules = s.mayHideModules || hidesModulesPattern.MatchString(threadPoolPattern.ReplaceAllString(source, ""))
	isAboutModules := moduleFilePattern.MatchString(source) || filepath.Base(path) == "__init__.py"
	listsModuleFiles := isAboutModules && listFolderPattern.MatchString(source)
	s.findsModules = s.findsModules || listsModuleFiles || findModulesPattern.MatchString(source)
}

// addFlowerApp adds the settings of a Flower app, and the modules that they name.
func (s *search) addFlowerApp() {
	settings := s.resolve("pyproject.toml")
	if s.importsByName = true; !isRegular(settings) {
		return
	}
	s.addFile(settings)
	text, _, _ := readAndHash(settings) //nolint:errcheck // the app reports an unreadable file itself
	for _, m := range componentPattern.FindAllStringSubmatch(text, -1) {
		s.addModule(s.roots, m[1])
	}
}

func (s *search) addRoot(dir string) {
	if len(s.roots) < maxRoots && !slices.Contains(s.roots, dir) && !isInstalled(dir) && hasEntry(dir, ".") {
		s.roots = append(s.roots, dir)
	}
}

// addModule adds a module and its parent packages. weir's own package is a library, wherever it lies.
func (s *search) addModule(roots []string, name string) {
	if strings.HasPrefix(name+".", "weir.") || strings.Contains(name, "/") {
		return
	}
	for _, path := range roots {
		for part := range strings.SplitSeq(name, ".") {
			path = filepath.Join(path, part)
			s.addFile(path + ".py")
			if !hasEntry(path, ".") {
				break
			}
			s.addFile(filepath.Join(path, "__init__.py"))
		}
	}
}

// addAllModules adds the Python files below the command's folder, the shallowest first, so that a
// large folder of data cannot hide them. It skips environments and the folders of runs.
func (s *search) addAllModules() {
	for dirs, walked := []string{s.folder}, 0; len(dirs) > 0 && walked < maxWalkedEntries; dirs = dirs[1:] {
		entries, _ := os.ReadDir(dirs[0]) //nolint:errcheck // Python cannot import from an unreadable folder either
		for _, e := range entries {
			switch path := filepath.Join(dirs[0], e.Name()); {
			case strings.HasPrefix(e.Name(), "."):
			case strings.HasSuffix(path, ".py"):
				s.addFile(path)
			case e.IsDir() && !isEnvironment(path) && !isInstalled(path) && !hasEntry(path, "versions.csv"):
				dirs = append(dirs, path)
			}
		}
		walked += len(entries)
	}
}
