package keeper

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/atomicfile"
	"weir/internal/build"
)

// A run stays on the build that started it. A Keeper therefore starts copies of weir, which survive
// an upgrade of the installed binary: builds/DIGEST/weir, with the build's name in a file beside
// it. The name is hashed because it comes from the network, and must not be used in a path.

const (
	buildsFolder  = "builds"
	buildNameFile = "name"
	maxKeptBuilds = 3 // older builds are removed while no process is running
)

// Build is the name of this binary's build.
var Build = build.Version()

func (k *Keeper) buildFolder(build string) string {
	sum := sha256.Sum256([]byte(build))
	return filepath.Join(k.dir, buildsFolder, hex.EncodeToString(sum[:8]))
}

func (k *Keeper) executablePath(build string) (string, error) {
	if !slices.Contains(k.Builds, build) {
		return "", fmt.Errorf("the run needs build %s, which is not installed on this machine", build)
	}
	return filepath.Join(k.buildFolder(build), "weir"), nil
}

// updateBuilds saves a copy of this binary, lists all saved builds in k.Builds, and removes the
// oldest ones if no process is running.
func (k *Keeper) updateBuilds() error {
	own := k.buildFolder(Build)
	err := cmp.Or(os.MkdirAll(own, 0o700), copyExecutable(filepath.Join(own, "weir")))
	if err == nil {
		err = atomicfile.WriteBytes(filepath.Join(own, buildNameFile), []byte(Build+"\n"))
	}
	if err != nil {
		return fmt.Errorf("saving a copy of the weir binary: %w", err)
	}
	names, _ := fs.Glob(os.DirFS(k.dir), buildsFolder+"/*/"+buildNameFile) //nolint:errcheck // the pattern is valid
	started := map[string]int64{}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(k.dir, name))
		info, unknown := os.Stat(filepath.Join(k.dir, name))
		if build := strings.TrimSpace(string(text)); err == nil && unknown == nil && build != Build {
			k.Builds, started[build] = append(k.Builds, build), info.ModTime().UnixNano()
		}
	}
	slices.SortFunc(k.Builds, func(a, b string) int { return cmp.Compare(started[b], started[a]) })
	k.Builds = slices.Insert(k.Builds, 0, Build)
	for len(k.Builds) > maxKeptBuilds && len(k.processes) == 0 {
		err = errors.Join(err, os.RemoveAll(k.buildFolder(k.Builds[maxKeptBuilds])))
		k.Builds = slices.Delete(k.Builds, maxKeptBuilds, maxKeptBuilds+1)
	}
	return err
}

// copyExecutable copies this binary unless the copy is up to date. It compares size and
// modification time, since all builds of a modified tree have the same name.
func copyExecutable(to string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	in, err := os.Open(self)
	if err != nil {
		return err
	}
	defer in.Close()
	own, err := in.Stat()
	if err != nil {
		return err
	}
	if was, err := os.Stat(to); err != nil || was.Size() != own.Size() || was.ModTime().Before(own.ModTime()) {
		if err := atomicfile.Write(to, func(w io.Writer) error { _, err := io.Copy(w, in); return err }); err != nil {
			return err
		}
	} else if was.Mode()&0o100 != 0 {
		return nil
	}
	return os.Chmod(to, 0o700)
}
