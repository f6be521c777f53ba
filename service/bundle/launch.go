package bundle

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
)

// StartModelFile is the name of a launch's start model, beside its config.
const StartModelFile = "start.safetensors"

// Selection says which files a launch takes along.
type Selection struct {
	// IsExcluded reports whether a file stays behind, unless the config names it.
	IsExcluded func(path string) bool
	// IsShared says that the processes see this machine's files, so what is not copied becomes a link.
	IsShared bool
	// Model is the config's problem.start, if that file must travel wherever it lies. It may have any size.
	Model string
	// MayLackNamedFiles accepts that a file which the config names stays behind.
	MayLackNamedFiles bool
	// MaxBytes is the size up to which submodules and linked code are added. 0 is a bundle's limit.
	MaxBytes int64
	// SentApart names the files and folders that reach the processes in another way, relative to the program's folder.
	SentApart []string
}

// PackForLaunch is Pack with the files of submodules and of links to Python code, and with empty folders.
// LeftOut names all that is not copied.
func PackForLaunch(file string, cfg config.Config, s Selection) (Bundle, error) {
	b, root, err := listContents(file, cfg, s.Model, StartModelFile)
	if err != nil {
		return b, err
	}
	b.dropSentApart(s.SentApart)
	b.dropExcluded(s.IsExcluded)
	isModel := func(f File) bool { return f.sourcePath == s.Model && !f.Link }
	if slices.ContainsFunc(b.Files, isModel) && totalSize(b.Files) <= maxContentBytes { // it travels as any other file
		s.Model = ""
		return PackForLaunch(file, cfg, s)
	}
	b.Files = slices.DeleteFunc(b.Files, isModel)
	if err := cmp.Or(checkSizeLimits(root, b.Files), b.copyLinkedCode(root, s)); err != nil {
		return b, err
	}
	b.dropSentApart(s.SentApart)
	b.dropExcluded(s.IsExcluded)
	if s.IsShared {
		for i := range b.Files {
			f := &b.Files[i]
			if f.Link = f.Link || f.holdsSecrets(); f.Link {
				b.LeftOut = append(b.LeftOut, f.Name)
			}
		}
	} else if err := b.PrepareForSites(file); err != nil && !s.MayLackNamedFiles {
		return b, err
	}
	if s.Model != "" {
		info, err := os.Stat(s.Model)
		if err != nil {
			return b, err
		}
		b.Files = append(b.Files, File{Name: path.Join("..", StartModelFile), Size: info.Size(), sourcePath: s.Model})
	}
	return b, nil
}

// dropSentApart removes the named files and folders. The config may name them, and the folders that contain them.
func (b *Bundle) dropSentApart(names []string) {
	for _, name := range names {
		b.Files = slices.DeleteFunc(b.Files, func(f File) bool { return isWithin(f.Name, name) })
		b.referencedFiles = slices.DeleteFunc(b.referencedFiles, func(r referencedFile) bool {
			return isWithin(r.name, name) || isWithin(name, r.name) || r.name+".gz" == name
		})
	}
}

// dropExcluded removes the files for which isExcluded is true, unless the config names them.
func (b *Bundle) dropExcluded(isExcluded func(path string) bool) {
	b.Files = slices.DeleteFunc(b.Files, func(f File) bool {
		isNamed := slices.ContainsFunc(b.referencedFiles, func(r referencedFile) bool { return r.name == f.Name })
		if isNamed || !isExcluded(f.sourcePath) {
			return false
		}
		b.LeftOut = append(b.LeftOut, f.Name)
		return true
	})
}

// ListPaths returns the paths, on this machine, of the files and the empty folders.
func (b *Bundle) ListPaths() (paths []string) {
	for _, f := range b.Files {
		paths = append(paths, f.sourcePath)
	}
	return paths
}

// maxNesting bounds the depth of submodules and links, which may form a cycle.
const maxNesting = 4

// copyLinkedCode replaces links by the code behind them, as far as the limits allow.
func (b *Bundle) copyLinkedCode(root string, s Selection) error {
	if !slices.ContainsFunc(b.Files, func(f File) bool { return f.Link }) {
		return nil
	}
	parts, err := listNestedCode(root, b.Files, maxNesting)
	if err != nil {
		return err
	}
	for _, part := range parts {
		files := slices.DeleteFunc(slices.Clone(b.Files), func(f File) bool { return isWithin(f.Name, part.name) })
		if files = append(files, part.files...); totalSize(files) <= cmp.Or(s.MaxBytes, maxContentBytes) && len(files) <= maxFiles {
			b.Files = files
		}
	}
	for i, f := range b.Files {
		if !f.Link || s.IsShared {
			continue
		}
		if entries, err := os.ReadDir(f.sourcePath); err == nil && len(entries) == 0 && f.Name != "runs" {
			b.Files[i].Link, b.Files[i].isFolder = false, true
		}
	}
	slices.SortFunc(b.Files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

func isWithin(name, folder string) bool { return name == folder || strings.HasPrefix(name, folder+"/") }

// nestedCode is a submodule, or a link to code, which git lists as one entry.
type nestedCode struct {
	name  string
	files []File
}

// listNestedCode returns the code behind those links among the files of root that git does not ignore.
func listNestedCode(root string, files []File, depth int) (parts []nestedCode, err error) {
	unignored, err := listFilesNotGitIgnored(root, []string{"."})
	if err != nil || depth == 0 {
		return nil, err
	}
	seen := map[string]bool{}
	for _, f := range files {
		name := f.Name
		if _, err := os.Stat(filepath.Join(root, path.Dir(name), ".git")); err == nil && path.Dir(name) != "." {
			name = path.Dir(name)
		} else if !f.Link || !isPythonCode(f.sourcePath) {
			continue
		}
		if seen[name] || !unignored[name] {
			continue
		}
		seen[name] = true
		inner, err := listCode(filepath.Join(root, name), depth-1)
		if err != nil {
			return nil, err
		}
		for i := range inner {
			inner[i].Name = path.Join(name, inner[i].Name)
		}
		parts = append(parts, nestedCode{name, inner})
	}
	return parts, nil
}

// listCode returns a file, or the files of a folder, with names relative to it.
func listCode(at string, depth int) ([]File, error) {
	if info, err := os.Stat(at); err == nil && !info.IsDir() {
		return []File{{Size: info.Size(), sourcePath: at}}, nil
	}
	files, err := selectFiles(at, []string{"."})
	if err != nil {
		return nil, err
	}
	parts, err := listNestedCode(at, files, depth)
	for _, part := range parts {
		files = append(slices.DeleteFunc(files, func(f File) bool { return isWithin(f.Name, part.name) }), part.files...)
	}
	return files, err
}

// isPythonCode reports whether a path is a module or a package. Other links usually lead to data.
func isPythonCode(at string) bool {
	info, err := os.Stat(at)
	if err == nil && info.IsDir() {
		return isPythonCode(filepath.Join(at, "__init__.py"))
	}
	return err == nil && info.Mode().IsRegular() && strings.HasSuffix(at, ".py")
}
