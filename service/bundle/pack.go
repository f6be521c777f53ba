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

// Pack finds the files that a config needs: the folder of its program, or else the files that it
// names beside itself. Paths in there lead into the bundle; all others stay as they are.
func Pack(file string, cfg config.Config) (b Bundle, err error) {
	top, err := filepath.Abs(filepath.Dir(file))
	if err != nil {
		return b, err
	}
	var wanted []string // names in top
	within := func(path string) (string, bool) {
		name, err := filepath.Rel(top, path)
		is := err == nil && filepath.IsLocal(name)
		if is {
			wanted = append(wanted, filepath.ToSlash(name))
		}
		return name, is
	}
	if p, is := cfg.Problem.Config.(program.Config); is {
		top = string(p.Folder)
	}
	if reads, is := cfg.Problem.Config.(problem.Reads); is {
		for _, path := range reads.Files() { // also those beside the ones that are named
			within(path)
		}
	}
	if p, is := cfg.Problem.Config.(program.Config); is {
		for _, word := range p.Command {
			b.named = append(b.named, namedFile{"problem.command", filepath.ToSlash(filepath.Clean(word))})
		}
	}
	move(&cfg, func(key, path string) string {
		if name, is := within(path); is {
			b.named = append(b.named, namedFile{key, filepath.ToSlash(name)})
			return filepath.Join(Folder, name)
		}
		return path
	})
	b.Order.Nonce, b.config = rand.Text(), cfg.Written()
	b.Files, err = choose(top, wanted)
	return b, err
}

// choose lists what has the wanted names in a folder: files that git would keep, and links to all
// others.
func choose(top string, wanted []string) ([]File, error) {
	if len(wanted) == 0 {
		return nil, nil
	}
	kept, err := keptByGit(top, wanted)
	if err != nil {
		return nil, err
	}
	chosen := map[string]File{}
	for _, root := range wanted {
		err := fs.WalkDir(os.DirFS(top), root, func(name string, d fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist): // a file that a problem reads if it is there
				return nil
			case err != nil:
				return err
			case d.IsDir() && (kept[name] || name == "."):
				return nil
			case d.Name() == ".git" || d.Name() == "__pycache__":
			case d.Type().IsRegular() && kept[name]:
				info, err := d.Info()
				if err != nil {
					return err
				}
				chosen[name] = File{Name: name, path: filepath.Join(top, name), Size: info.Size()}
				return nil
			default:
				chosen[name] = File{Name: name, path: filepath.Join(top, name), Link: true}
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
	files := slices.SortedFunc(maps.Values(chosen), func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return files, fits(top, files)
}

// fits refuses too many or too large files, and names the largest.
func fits(top string, files []File) error {
	sum := sizeOf(files)
	if sum <= largest && len(files) <= mostFiles {
		return nil
	}
	var names []string
	for _, f := range slices.SortedFunc(slices.Values(files), func(a, b File) int { return cmp.Compare(b.Size, a.Size) }) {
		names = append(names, fmt.Sprintf("%s (%s)", f.Name, words.Bytes(uint64(f.Size))))
	}
	return fmt.Errorf("%s has %d files with %s: at most %d with %s travel with a run. The largest are %s. "+
		"What .gitignore names there does not travel",
		top, len(files), words.Bytes(uint64(sum)), mostFiles, words.Bytes(largest), words.Some(names))
}

func sizeOf(files []File) (sum int64) {
	for _, f := range files {
		sum += f.Size
	}
	return sum
}

// keptByGit returns the wanted files in top that git does not ignore, and their folders. A folder
// that is in no repository is treated as a new one.
func keptByGit(top string, wanted []string) (map[string]bool, error) {
	list := func(repository ...string) ([]byte, error) {
		args := slices.Concat([]string{"--literal-pathspecs"}, repository, []string{
			"ls-files", "-z", "--cached", "--others", "--exclude-standard", "--exclude=runs/", "--",
		}, wanted)
		git := exec.Command("git", args...)
		git.Dir = top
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
			out, err = list("--git-dir="+empty, "--work-tree="+top)
		}
	}
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("git is not installed: weir submit asks it which files the run needs")
	} else if err != nil {
		return nil, fmt.Errorf("asking git for the files in %s: %w", top, err)
	}
	kept := map[string]bool{}
	for name := range strings.SplitSeq(string(out), "\x00") {
		for ; name != "" && name != "." && !kept[name]; name = path.Dir(name) {
			kept[name] = true
		}
	}
	return kept, nil
}

// move replaces every path of a config.
func move(cfg *config.Config, to func(key, path string) string) {
	kind.Walk(reflect.ValueOf(cfg).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) {
		if located, is := v.Addr().Interface().(kind.Located); is {
			located.Move(func(path string) string { return to(key, path) })
		}
	})
}

// Travel leaves out what other machines have no use for: links, and the config's own file, whose
// every change would make a new program. Files such as .env hold secrets, and travel only if the
// config names them. It returns an error if the config names a file that is left out.
func (b *Bundle) Travel(config string) (err error) {
	own, _ := filepath.Abs(config) //nolint:errcheck // Pack has done the same
	b.Files = slices.DeleteFunc(b.Files, func(f File) bool {
		i := slices.IndexFunc(b.named, func(n namedFile) bool {
			return n.name == f.Name || n.name+".gz" == f.Name || strings.HasPrefix(n.name, f.Name+"/")
		})
		if f.Link && i >= 0 && err == nil {
			err = fmt.Errorf("%s: %s does not travel to the sites, since it is a link, in runs/, or ignored by git: "+
				"copy it beside the config, or give the absolute path that it has at the sites", b.named[i].key, b.named[i].name)
		}
		leftOut := f.Link || i < 0 && isEnvFile(f.Name)
		if leftOut {
			b.LeftOut = append(b.LeftOut, f.Name)
		}
		return leftOut || f.path == own
	})
	return err
}

// isEnvFile reports whether a file has the name of one with environment variables.
func isEnvFile(name string) bool {
	base := path.Base(name)
	return base == ".env" || base == ".envrc" || strings.HasPrefix(base, ".env.")
}

// Size says how much the bundle has copied.
func (b *Bundle) Size() string {
	copied := 1 // the config
	for _, f := range b.Files {
		if !f.Link {
			copied++
		}
	}
	return words.Count(copied, "file") + ", " + words.Bytes(uint64(sizeOf(b.Files)+int64(len(b.config))))
}
