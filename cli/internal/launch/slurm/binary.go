package slurm

import (
	"context"
	"fmt"
	"os"
	"strings"

	"weir/cli/internal/launch"
	"weir/internal/build"
)

// linkThisBuild makes the next job run this build, if the launch's link leads to another one, or to none. No job
// may be running. A file in place of the link is the user's own choice, and stays.
func (s *backend) linkThisBuild(ctx context.Context) error {
	link := s.JoinPath(launch.BinaryFile)
	target, err := os.Readlink(link)
	if err != nil {
		return nil //nolint:nilerr // it is no link
	}
	self, err := os.Executable()
	if err != nil || target == self {
		return err
	}
	var version strings.Builder
	_ = launch.RunProgram(ctx, nil, nil, &version, target, "launch", "step", "build") // a program that has gone prints nothing
	if strings.TrimSpace(version.String()) == build.Version() {
		return nil
	}
	fmt.Fprintf(s.term.Err, "weir: the next job runs %s, in place of another build\n", build.Version())
	staged := link + ".new"
	if err := os.RemoveAll(staged); err != nil {
		return err
	}
	if err := os.Symlink(self, staged); err != nil {
		return err
	}
	return os.Rename(staged, link)
}
