package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

// buildMountFolder has the build under test, in the folder of a script that runs in place.
const buildMountFolder = ".build"

var errNoNamespaces = errors.New("this user may make no namespaces")

// unshareFlags give a script its own mounts, network, host name and processes. When it ends, the others are killed, as in a power cut.
var unshareFlags = []string{"--map-root-user", "--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"}

// inPlaceScript makes the current folder /mnt, and runs its last argument there, with nothing of the caller's environment.
const inPlaceScript = `set -eu
build=` + buildMountFolder + `
mkdir -p $build/{source,python}
touch $build/weir
mount --bind "$1" $build/weir
mount --bind "$2" $build/source
mount --bind "$3" $build/python
mount --rbind . /mnt
hostname example
echo 127.0.0.1 localhost example >$build/hosts
mount --bind $build/hosts /etc/hosts
ip link set lo up
cd /mnt
build=/mnt/$build
env -i HOME=/mnt/home PORT=21000 PATH=$build:$build/python/bin:/usr/bin:/bin WEIR_BINARY=$build/weir SOURCE=$build/source \
	PYTHONPATH=$build/source/python WEIR_FORCED_GATE=$WEIR_FORCED_GATE bash -c "$4"
`

// runInPlace runs a script after the prelude, with the same paths, host name and ports on every machine.
func runInPlace(ctx context.Context, b build, dir, script string) error {
	c := b.commandInDir(dir)
	if _, err := c.output(ctx, "unshare", append(unshareFlags, "sh", "-c", "mount --rbind . /mnt && ip link set lo up")...); err != nil {
		return fmt.Errorf("%w: %w", errNoNamespaces, err)
	}
	environment := filepath.Dir(filepath.Dir(b.python))
	return c.runScript(ctx, `exec unshare `+strings.Join(unshareFlags, " ")+` bash -c "$@"`,
		inPlaceScript, "bash", b.binary(), b.sourceDir, environment, readEmbedded("testdata/prelude.bash")+script)
}
