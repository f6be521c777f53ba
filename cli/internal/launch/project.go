package launch

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"weir/cli/console"
	"weir/config"
	"weir/ledger"
	"weir/problem/program"
	"weir/service/agent"
	"weir/service/bundle"
)

// Project is a copy of the files that a launch needs, so that later edits do not reach it.
type Project struct {
	archive []byte // a tar archive
	digest  string
	source  string // the folder that the files come from
	// earlierDigests are the digests that earlier releases gave the same project: its config states their rules.
	earlierDigests []string

	invitation string // of a site; it is a secret, and so no part of the archive
}

// ExcludeFunc reports whether a file below root must stay on this machine.
type ExcludeFunc func(root, path string) bool

func newProject(source string, write func(io.Writer) error) (Project, error) {
	var archive bytes.Buffer
	err := write(&archive)
	return Project{archive: archive.Bytes(), digest: fmt.Sprintf("%x", sha256.Sum256(archive.Bytes())), source: source}, err
}

// PackRun packs a config with its files, as weir submit does. With isShared, the processes see this
// machine's files, so those that git ignores become links.
func PackRun(file string, cfg config.Config, isShared bool, isExcluded ExcludeFunc) (Project, error) {
	project, err := packConfig(file, cfg, isShared, isExcluded)
	for rules := ledger.RulesV6; err == nil && rules < cfg.Rules(); rules++ { // launches exist since 0.5.0
		var earlier Project
		earlier, err = packConfig(file, cfg.UnderRules(rules), isShared, isExcluded)
		project.earlierDigests = append(project.earlierDigests, earlier.digest)
	}
	return project, err
}

func packConfig(file string, cfg config.Config, isShared bool, isExcluded ExcludeFunc) (Project, error) {
	root, err := filepath.Abs(filepath.Dir(file))
	if err != nil {
		return Project{}, err
	}
	if p, isProgram := cfg.Problem.Config.(program.Config); isProgram {
		root = string(p.Folder)
	}
	b, err := bundle.PackExcept(file, cfg, func(path string) bool { return isExcluded(root, path) })
	if err != nil {
		return Project{}, err
	}
	b.Order.Nonce = "" // equal projects have equal digests
	if !isShared {
		if err := b.PrepareForSites(file); err != nil {
			return Project{}, console.Usagef("%v", err)
		}
		return newProject(root, b.Write)
	}
	project, err := newProject(root, b.Write)
	if err != nil {
		return project, err
	}
	b.Files = slices.DeleteFunc(b.Files, func(f bundle.File) bool { return f.Link }) // they come and go with results
	copied, err := newProject(root, b.Write)
	project.digest = copied.digest
	return project, err
}

// PackSweep packs a sweep's file, the files of its configs, and what those configs need. All of
// them must be below root.
func PackSweep(root, file string, configFiles []string, configs []config.Config, isExcluded ExcludeFunc) (Project, error) {
	inRoot := filepath.Join(root, filepath.Base(file)) // a bundle has the files below this path's folder
	root, rootErr := filepath.Abs(root)
	dir, err := filepath.Abs(filepath.Dir(file))
	if err := cmp.Or(rootErr, err); err != nil {
		return Project{}, err
	}
	paths := []string{filepath.Join(dir, filepath.Base(file))}
	for _, name := range configFiles {
		if filepath.IsAbs(name) {
			return Project{}, console.Usagef("%s: must be a path relative to %s, since the files travel together", name, file)
		}
		paths = append(paths, filepath.Join(dir, name))
	}
	for _, cfg := range configs {
		own, err := bundle.ListFilesForSites(inRoot, cfg, func(path string) bool { return isExcluded(root, path) })
		if err != nil {
			return Project{}, err
		}
		paths = append(paths, own...)
	}
	files := map[string]string{}
	for _, p := range paths {
		name, err := filepath.Rel(root, p)
		if err != nil || !filepath.IsLocal(name) {
			return Project{}, console.Usagef("%s: must be in the folder of %s, or below it", p, file)
		}
		files[path.Join(bundle.FilesFolder, filepath.ToSlash(name))] = p
	}
	return newProject(root, func(w io.Writer) error { return writeArchive(w, files) })
}

// PackSite packs a site's policy.
func PackSite(policy, invitation string) (Project, error) {
	project, err := newProject("", func(w io.Writer) error { return writeArchive(w, map[string]string{agent.SiteFile: policy}) })
	project.invitation = invitation
	return project, err
}

func listSortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
