package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// A script in testdata/stored has made some folders with each release's own binary, and testdata/released has them as archives.
// The same script continues them with today's build. Its first comments may say:
//
//	since: VERSION   earlier releases lack what it uses
//	slow             the short form runs it for one release, which the seed picks
//	in-place         its files name their absolute paths and their ports, so it needs the namespaces in which they were made

const (
	storedScriptsFolder = "testdata/stored"
	archivesFolder      = "testdata/released"
)

// storedFolder is what one script has stored with one release.
type storedFolder struct {
	version, name, script string
	position, count       int // among the folders of its script
}

var sincePattern = regexp.MustCompile(`(?m)^# since: (\S+)$`)

// listStoredFolders returns the folders that these releases, oldest first, must have.
func listStoredFolders(versions []string) (folders []storedFolder) {
	files, _ := fs.Glob(scriptFiles, storedScriptsFolder+"/*.sh") //nolint:errcheck // the pattern is valid
	for _, file := range files {
		script, first := readEmbedded(file), 0
		if since := sincePattern.FindStringSubmatch(script); since != nil {
			if first = slices.Index(versions, since[1]); first < 0 { // it waits for the next release
				continue
			}
		}
		for i, version := range versions[first:] {
			folders = append(folders, storedFolder{version, strings.TrimSuffix(path.Base(file), ".sh"), script, i, len(versions) - first})
		}
	}
	return folders
}

func (s storedFolder) nameCheck() string { return "stored/" + s.version + "/" + s.name }

func (s storedFolder) findArchive() string {
	return filepath.Join(archivesFolder, s.version, s.name+".tar.zst")
}

func (s storedFolder) hasTag(tag string) bool {
	return strings.Contains("\n"+s.script, "\n# "+tag+"\n")
}

func (s storedFolder) isInShortForm(seed uint64) bool {
	return !s.hasTag("slow") || int(crc32.ChecksumIEEE(fmt.Append(nil, seed, s.name))%uint32(s.count)) == s.position
}

// composeScript returns the text that follows prelude.bash, and ends with a call of one of the script's functions.
func (s storedFolder) composeScript(function string) string {
	return fmt.Sprintf("VERSION=%s\n%s\n%s\n%s\n", s.version, readEmbedded(storedScriptsFolder+"/prelude.bash"), s.script, function)
}

// listStoredChecks continue the folders with the build. With --record they store those that are missing instead.
func listStoredChecks(b build, versions []string, o options) (checks []check) {
	for _, s := range listStoredFolders(versions) {
		use := s.resume
		if o.Record {
			if _, err := os.Stat(filepath.Join(packageFolder, s.findArchive())); err == nil || s.version != o.Release {
				continue
			}
			use = s.store
		}
		checks = append(checks, check{
			name: s.nameCheck(), needsPython: true, slow: !s.isInShortForm(o.Seed),
			run: func(ctx context.Context, dir string) ([]difference, error) { return nil, use(ctx, b, dir) },
		})
	}
	return checks
}

func (s storedFolder) resume(ctx context.Context, b build, dir string) error {
	if err := unpackArchive(ctx, filepath.Join(packageFolder, s.findArchive()), dir); err != nil {
		return err
	}
	if s.hasTag("in-place") {
		return runInPlace(ctx, b, dir, s.composeScript("resume"))
	}
	return runAfterPrelude(ctx, b.commandInDir(dir), s.composeScript("resume"))
}

func (s storedFolder) store(ctx context.Context, b build, dir string) error {
	if err := runInPlace(ctx, b, dir, s.composeScript("store")); err != nil {
		return err
	}
	if err := removeUnstoredFiles(dir, b); err != nil {
		return err
	}
	return packArchive(ctx, dir, filepath.Join(packageFolder, s.findArchive()))
}

// An archive keeps empty folders, modes and links, as git does not. Zstandard stores the page that all reports share only once.

func packArchive(ctx context.Context, dir, archive string) error {
	files, err := command{dir: dir}.output(ctx, "tar", "--create", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", ".")
	if err != nil {
		return err
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(archive), 0o777); err != nil {
		return err
	}
	return os.WriteFile(archive, encoder.EncodeAll([]byte(files), nil), 0o666)
}

func unpackArchive(ctx context.Context, archive, dir string) error {
	file, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer file.Close()
	decoder, err := zstd.NewReader(file)
	if err != nil {
		return err
	}
	defer decoder.Close()
	tar := command{dir: dir}.prepare(ctx, "tar", "--extract", "--no-same-owner")
	tar.Stdin = decoder
	if out, err := tar.CombinedOutput(); err != nil {
		return fmt.Errorf("unpacking %s: %w\n%s", archive, err, out)
	}
	return nil
}

// minProgramBytes is above the size of every file of these small runs.
const minProgramBytes = 10 << 20

// removeUnstoredFiles removes the check's own files and the copies of weir, and refuses a file that names a path of this machine.
func removeUnstoredFiles(dir string, b build) error {
	home, err := os.UserHomeDir()
	for _, name := range []string{"bin", "program.log", buildMountFolder} {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return errors.Join(err, filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if len(content) > minProgramBytes && strings.HasPrefix(string(content), "\x7fELF") {
			return os.Remove(file)
		}
		for _, own := range []string{dir, home + "/", b.sourceDir, filepath.Dir(b.python)} {
			if strings.Contains(string(content), own) {
				return fmt.Errorf("%s names %s, a path of this machine", file, own)
			}
		}
		return nil
	}))
}
