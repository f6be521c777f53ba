package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/service/bundle"
	"weir/transport"
)

type nodesFilesCmd struct {
	Config  string   `arg:"" builtin:"" help:"The config of the run, a YAML file."`
	Set     []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key. May be repeated."`
	Cluster string   `required:"" placeholder:"F" help:"The cluster file."`

	SendTables bool `name:"send-tables" help:"List tables as files although the sites have their own data."`
}

// Run checks a config against its cluster file, and prints what the scripts/cluster of a release must know
// to start it. Each line is a key, a space and a value.
func (c *nodesFilesCmd) Run(term console.Terminal) error {
	list, err := c.listFiles(term)
	if err != nil {
		return err
	}
	var out strings.Builder
	fmt.Fprintf(&out, "name %s\nfolder %s\nprivate %t\n", list.cfg.Name, transport.Token(list.cfg.Name), list.cfg.Privacy.Enabled())
	for _, name := range list.files {
		fmt.Fprintln(&out, "file", name)
	}
	for _, name := range list.tables {
		fmt.Fprintln(&out, "table", name)
	}
	_, err = fmt.Fprint(term.Out, out.String())
	return err
}

// projectFiles are the files of a config, relative to its folder. Tables stay here if sites have their own.
type projectFiles struct {
	cfg                    config.Config
	files, tables, leftOut []string
}

func (c *nodesFilesCmd) listFiles(term console.Terminal) (list projectFiles, err error) {
	if list.cfg, err = config.Load(c.Config, c.Set); err != nil {
		return list, err
	}
	cluster, err := config.LoadCluster(c.Cluster)
	if err == nil {
		cluster, err = cluster.For(list.cfg)
	}
	if err != nil {
		return list, err
	}
	root, err := filepath.Abs(filepath.Dir(c.Config))
	if err != nil {
		return list, err
	}
	b, err := bundle.PackForLaunch(c.Config, list.cfg, bundle.Selection{MayLackNamedFiles: true, IsExcluded: func(path string) bool {
		return path == cluster.NATS.Credentials || isKeyOrResult(root, path)
	}})
	if err != nil { // the machines may have the files already
		fmt.Fprintf(term.Err, "weir: warning: only the files that %s names are copied: %v\n", c.Config, err)
		return list, nil
	}
	list.leftOut = slices.DeleteFunc(b.LeftOut, func(name string) bool {
		return name == launch.DefaultParent || isKeyOrResult(root, filepath.Join(root, name))
	})
	for _, path := range b.ListPaths() {
		switch name, err := filepath.Rel(root, path); {
		case err != nil || !filepath.IsLocal(name) || strings.Contains(name, "\n"):
		case list.cfg.Clients.OwnData && !c.SendTables && isTableFile(path):
			list.tables = append(list.tables, filepath.ToSlash(name))
		default:
			list.files = append(list.files, filepath.ToSlash(name))
		}
	}
	return list, nil
}

var (
	// secretKeyFiles are the secrets that weir keys writes.
	secretKeyFiles = []string{"ca.key", "node.key", "nats.seed", "http.token"}
	// resultMarkers show that a folder holds a run, or the state of a node or worker.
	resultMarkers = []string{"versions.csv", "node.json", "worker.json", collectedListFile, launch.SpecFile}
)

// isKeyOrResult reports whether a file below root belongs to keys or to results. Both often lie
// beside a program, and a machine must get only its own keys.
func isKeyOrResult(root, path string) bool {
	markers := slices.Concat(secretKeyFiles, resultMarkers)
	for dir := filepath.Dir(path); len(dir) > len(root); dir = filepath.Dir(dir) {
		if slices.ContainsFunc(markers, func(name string) bool { return runfolder.PathExists(dir, name) }) {
			return true
		}
	}
	return slices.Contains(secretKeyFiles, filepath.Base(path))
}
