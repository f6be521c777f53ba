package bundle

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/words"
	"weir/kind"
	"weir/problem"
	"weir/problem/program"
)

// Pack collects the files that a config needs: the folder of its program, or else the files that it
// refers to in its own folder. Paths inside that folder are rewritten to point into the bundle.
func Pack(file string, cfg config.Config) (Bundle, error) { return PackWithModel(file, cfg, "") }

// PackWithModel is Pack. If model is not empty, that file is added as the run's problem.start,
// wherever it lies: models are usually in folders that are not sent.
func PackWithModel(file string, cfg config.Config, model string) (Bundle, error) {
	b, root, err := listContents(file, cfg, model, filepath.Join(FilesFolder, ResumeModelPath))
	if err != nil {
		return b, err
	}
	if model != "" {
		info, err := os.Stat(model)
		if err != nil {
			return b, err
		}
		b.Files = slices.DeleteFunc(b.Files, func(f File) bool { return f.sourcePath == model || f.Name == ResumeModelPath })
		b.Files = append(b.Files, File{Name: ResumeModelPath, Size: info.Size(), sourcePath: model})
	}
	return b, checkSizeLimits(root, b.Files)
}

// listContents returns the bundle of a config, of any size, and the folder that its files are in.
// If model is its problem.start, the config names modelName instead.
func listContents(file string, cfg config.Config, model, modelName string) (b Bundle, root string, err error) {
	if root, err = filepath.Abs(filepath.Dir(file)); err != nil {
		return b, "", err
	}
	var wanted []string // paths relative to root
	includeIfInside := func(path string) (string, bool) {
		name, err := filepath.Rel(root, path)
		is := err == nil && filepath.IsLocal(name)
		if is {
			wanted = append(wanted, filepath.ToSlash(name))
		}
		return name, is
	}
	if p, is := cfg.Problem.Config.(program.Config); is {
		root = string(p.Folder)
	}
	if reads, is := cfg.Problem.Config.(problem.Reads); is {
		for _, path := range reads.Files() { // includes companion files that the config does not name itself
			includeIfInside(path)
		}
	}
	if p, is := cfg.Problem.Config.(program.Config); is {
		for _, word := range p.Command {
			b.referencedFiles = append(b.referencedFiles, referencedFile{"problem.command", filepath.ToSlash(filepath.Clean(word))})
		}
	}
	rewritePaths(&cfg, func(key, path string) string {
		if key == "problem.start" && path == model && model != "" {
			return modelName
		}
		if name, is := includeIfInside(path); is {
			b.referencedFiles = append(b.referencedFiles, referencedFile{key, filepath.ToSlash(name)})
			return filepath.Join(FilesFolder, name)
		}
		return path
	})
	b.Order.Nonce, b.config = rand.Text(), cfg.Written()
	b.Files, err = selectFiles(root, wanted)
	return b, root, err
}

// selectFiles lists the wanted paths under root: files that git does not ignore are copied, and all
// others become symbolic links.
func selectFiles(root string, wanted []string) ([]File, error) {
	if len(wanted) == 0 {
		return nil, nil
	}
	unignored, err := listFilesNotGitIgnored(root, wanted)
	if err != nil {
		return nil, err
	}
	chosen := map[string]File{}
	for _, start := range wanted {
		err := fs.WalkDir(os.DirFS(root), start, func(name string, d fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist): // an optional file of the problem
				return nil
			case err != nil:
				return err
			case d.IsDir() && (unignored[name] || name == "."):
				return nil
			case d.Name() == ".git" || d.Name() == "__pycache__":
			case d.Type().IsRegular() && unignored[name]:
				info, err := d.Info()
				if err != nil {
					return err
				}
				chosen[name] = File{Name: name, sourcePath: filepath.Join(root, name), Size: info.Size()}
				return nil
			default:
				chosen[name] = File{Name: name, sourcePath: filepath.Join(root, name), Link: true}
			}
			if d.IsDir() {
				return fs.SkipDir
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	for name := range chosen { // a link to a folder already leads to the files in it
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if chosen[dir].Link {
				delete(chosen, name)
			}
		}
	}
	return slices.SortedFunc(maps.Values(chosen), func(a, b File) int { return strings.Compare(a.Name, b.Name) }), nil
}

// ErrTooLarge ends the error of files that exceed a bundle's limits.
var ErrTooLarge = errors.New("List files in .gitignore to exclude them")

// checkSizeLimits returns an error, naming the largest files, if the files exceed a bundle's
// limits.
func checkSizeLimits(root string, files []File) error {
	sum := totalSize(files)
	if sum <= maxContentBytes && len(files) <= maxFiles {
		return nil
	}
	var names []string
	for _, f := range slices.SortedFunc(slices.Values(files), func(a, b File) int { return cmp.Compare(b.Size, a.Size) }) {
		names = append(names, fmt.Sprintf("%s (%s)", f.Name, words.Bytes(uint64(f.Size))))
	}
	return fmt.Errorf("%s has %d files with %s, but a run may include at most %d files with %s. The largest are %s. %w",
		root, len(files), words.Bytes(uint64(sum)), maxFiles, words.Bytes(maxContentBytes), words.ShortList(names), ErrTooLarge)
}

func totalSize(files []File) (sum int64) {
	for _, f := range files {
		sum += f.Size
	}
	return sum
}

// listFilesNotGitIgnored returns the wanted files under root that git does not ignore, and their
// parent folders. A folder outside any repository is treated as a new, empty repository.
func listFilesNotGitIgnored(root string, wanted []string) (map[string]bool, error) {
	list := func(repository ...string) ([]byte, error) {
		args := slices.Concat([]string{"--literal-pathspecs"}, repository, []string{
			"ls-files", "-z", "--cached", "--others", "--exclude-standard", "--exclude=runs/", "--",
		}, wanted)
		git := exec.Command("git", args...)
		git.Dir = root
		return git.Output()
	}
	out, err := list()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		var empty string
		if empty, err = os.MkdirTemp("", "weir-submit-"); err != nil {
			return nil, err
		}
		defer os.RemoveAll(empty) //nolint:errcheck // a few files in the system's temporary folder
		if err = exec.Command("git", "init", "--quiet", "--bare", empty).Run(); err == nil {
			out, err = list("--git-dir="+empty, "--work-tree="+root)
		}
	}
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("git is not installed; weir submit needs it to select the run's files")
	} else if err != nil {
		return nil, fmt.Errorf("listing the files in %s with git: %w", root, err)
	}
	unignored := map[string]bool{}
	for name := range strings.SplitSeq(string(out), "\x00") {
		for ; name != "" && name != "." && !unignored[name]; name = path.Dir(name) {
			unignored[name] = true
		}
	}
	return unignored, nil
}

// rewritePaths replaces every file path in a config by the result of rewrite.
func rewritePaths(cfg *config.Config, rewrite func(key, path string) string) {
	kind.Walk(reflect.ValueOf(cfg).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) {
		if located, is := v.Addr().Interface().(kind.Located); is {
			located.Move(func(path string) string { return rewrite(key, path) })
		}
	})
}

// UnsentFileError says that a key of the config names a file that does not travel.
type UnsentFileError struct{ Key, Name string }

func (e *UnsentFileError) Error() string {
	return fmt.Sprintf("%s: %s is not sent to the sites, because it is a link, in runs/, or ignored by git; "+
		"copy it next to the config, or give its absolute path at the sites", e.Key, e.Name)
}

// PrepareForSites prepares the bundle for other machines. It drops symbolic links, and the config's own
// file, since every edit of it would require a new review. Files such as .env hold secrets, and are
// included only if the config names them. It returns an error if the config needs a dropped file.
func (b *Bundle) PrepareForSites(config string) (err error) {
	configPath, _ := filepath.Abs(config) //nolint:errcheck // the same call succeeded in Pack
	b.Files = slices.DeleteFunc(b.Files, func(f File) bool {
		i := slices.IndexFunc(b.referencedFiles, func(n referencedFile) bool {
			return n.name == f.Name || n.name+".gz" == f.Name || strings.HasPrefix(n.name, f.Name+"/")
		})
		if f.Link && i >= 0 && err == nil {
			err = &UnsentFileError{Key: b.referencedFiles[i].key, Name: b.referencedFiles[i].name}
		}
		isWithheld := i < 0 && f.holdsSecrets()
		if isWithheld {
			b.Withheld = append(b.Withheld, f.Name)
		}
		leftOut := f.Link || isWithheld
		if leftOut {
			b.LeftOut = append(b.LeftOut, f.Name)
		}
		return leftOut || f.sourcePath == configPath
	})
	return err
}

// DescribeSize describes the number and total size of the copied files, such as "3 files, 38 kB".
func (b *Bundle) DescribeSize() string {
	copied := 1 // the config
	for _, f := range b.Files {
		if !f.Link {
			copied++
		}
	}
	return words.Count(copied, "file") + ", " + words.Bytes(uint64(totalSize(b.Files)+int64(len(b.config))))
}
