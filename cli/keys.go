package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"text/tabwriter"
	"time"

	"weir/cli/console"
	"weir/config"
	"weir/keys"
)

type keysCmd struct {
	Make keysMakeCmd `cmd:"" help:"Create a certificate authority, and a key folder for each node and worker."`
	Add  keysAddCmd  `cmd:"" help:"Add, revoke and renew keys after the cluster file has changed."`
	Show keysShowCmd `cmd:"" help:"List the keys and their expiry dates."`
}

func (keysCmd) Help() string {
	return `A cluster that is reachable from other machines needs keys. Create them once, on any machine, and copy each folder to its
machine. All connections are then encrypted.

A node has a certificate that identifies it. A worker has a key that lets it send updates for its own clients only. The
operator has a key for controlling the run, and a token for the nodes' web pages.

  weir keys make cluster.yaml
  ssh 10.0.0.1 mkdir -p keys && scp -r keys/node-1 10.0.0.1:keys/      (and so on: make prints the list)
  weir coordinator ... --keys keys/node-1                              (on 10.0.0.1)

Keep keys/authority safe: whoever has it can join the cluster as a node.`
}

// keysOutputFlags are the flags that all weir keys commands share.
type keysOutputFlags struct {
	Out  string `default:"keys" placeholder:"DIR" help:"Folder for the keys (default: keys)."`
	JSON bool   `name:"json" help:"Print the result as JSON."`
}

// keysClusterFlags are the flags of the commands that create keys for a cluster.
type keysClusterFlags struct {
	Cluster string `arg:"" name:"cluster" help:"The cluster file: nodes, workers and their addresses."`
	keysOutputFlags
	Days int `default:"730" help:"Days until the certificates expire (default: 730)."`
}

// maxCertificateDays is the approximate lifetime of the certificate authority itself.
const maxCertificateDays = 3650

func (c keysClusterFlags) loadCluster(term console.Terminal) (config.Cluster, time.Duration, error) {
	if c.Days < 1 || c.Days > maxCertificateDays {
		return config.Cluster{}, 0, console.Usagef("--days: must be between 1 and %d", maxCertificateDays)
	}
	cluster, err := config.LoadCluster(c.Cluster)
	if err == nil {
		printWarnings(term, cluster)
	}
	return cluster, time.Duration(c.Days) * 24 * time.Hour, err
}

type keysMakeCmd struct{ keysClusterFlags }

func (keysMakeCmd) Help() string {
	return `Existing files are never overwritten. An example of a cluster file:

  nodes:
    - {id: node-1, host: 10.0.0.1}
    - {id: node-2, host: 10.0.0.2}
    - {id: node-3, host: 10.0.0.3}
  workers:
    - {id: worker-1, clients: 0-12}
    - {id: worker-2, clients: "13-20,24"}

Example:
  weir keys make cluster.yaml --out keys`
}

// Run creates keys for the nodes, the workers and the operator.
func (c *keysMakeCmd) Run(term console.Terminal) error {
	cluster, life, err := c.loadCluster(term)
	if err != nil {
		return err
	}
	made, err := keys.Make(c.Out, cluster, life)
	if err != nil {
		return err
	}
	return c.printCreatedKeyFolders(term, made)
}

type keysAddCmd struct {
	keysClusterFlags
	Renew []string `placeholder:"ID" help:"Renew the keys of these nodes or workers."`
}

func (keysAddCmd) Help() string {
	return `Reads the cluster file again. New nodes and workers get a key folder, and every node gets a new users.json: copy it over the
old one. Nodes reload it every second and need no restart.

To revoke keys, remove their owner from the cluster file, or use --renew for an owner that stays, and copy users.json to
every node. Nodes then disconnect and refuse the old keys. When a node is removed, the operator gets new keys too, since that
node knew the token. The other nodes refuse a renewed node until it restarts with its new folder, so renew one node at a
time. A node whose address has changed in the cluster file is renewed automatically.

Examples:

  weir keys add cluster.yaml                      after a change of the cluster file
  weir keys add cluster.yaml --renew worker-3     worker-3's keys were stolen
  weir keys add cluster.yaml --renew node-1       node-1's certificate expires soon`
}

// Run updates the folders to match the cluster file.
func (c *keysAddCmd) Run(term console.Terminal) error {
	cluster, life, err := c.loadCluster(term)
	if err != nil {
		return err
	}
	made, err := keys.Add(c.Out, cluster, life, c.Renew)
	if err != nil {
		return withCertAuthorityHint(c.Out, err)
	}
	return c.printCreatedKeyFolders(term, made)
}

// withCertAuthorityHint adds a hint to err if the certificate authority is missing from dir.
func withCertAuthorityHint(dir string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return console.Usagef("%s: there is no authority here: set --out to the folder that `weir keys make` created (%v)", dir, err)
	}
	return err
}

// printCreatedKeyFolders lists the created key folders, and where to copy each.
func (c keysClusterFlags) printCreatedKeyFolders(term console.Terminal, made []keys.FolderChange) error {
	if c.JSON {
		return console.PrintJSON(term.Out, map[string]any{"authority": filepath.Join(c.Out, "authority"), "folders": made})
	}
	if len(made) == 0 {
		fmt.Fprintln(term.Out, "Everybody in the cluster has keys already.")
		return nil
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', 0)
	for _, m := range made {
		what, until := m.Folder, ", good until "+m.Expires.Format(time.DateOnly)
		if m.Changed {
			what, until = filepath.Join(m.Folder, "users.json"), ", in place of the old one"
		}
		if m.Removed {
			fmt.Fprintf(table, "%s\trevoked: out once every node has its new users.json\n", m.Folder)
			continue
		}
		where := "copy to " + m.Host
		switch m.Role {
		case keys.Worker:
			where = "copy to the machine of " + m.Name
		case keys.Operator:
			where = "for whoever gives the run orders"
		case keys.Node:
		}
		fmt.Fprintf(table, "%s\t%s%s\n", what, where, until)
	}
	fmt.Fprintf(table, "%s\tstays here; keep it secret, since it grants access to the cluster\n", filepath.Join(c.Out, "authority"))
	if err := table.Flush(); err != nil {
		return err
	}
	c.printKeyCopyCommands(term.Out, made)
	return nil
}

// printKeyCopyCommands prints the commands that copy the keys of one node.
func (c keysClusterFlags) printKeyCopyCommands(out io.Writer, made []keys.FolderChange) {
	for _, m := range made {
		if m.Role == keys.Node && !m.Changed && !m.Removed {
			fmt.Fprintf(out, "\nCopy each folder as in this example, and pass it to its process with --keys:\n"+
				"  ssh %[2]s mkdir -p keys && scp -r %[1]s %[2]s:keys/\n", m.Folder, m.Host)
			return
		}
	}
}

type keysShowCmd struct{ keysOutputFlags }

// Run lists the owners of keys.
func (c *keysShowCmd) Run(term console.Terminal) error {
	all, err := keys.List(c.Out)
	if err != nil {
		return withCertAuthorityHint(c.Out, err)
	}
	if c.JSON {
		return console.PrintJSON(term.Out, all)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tROLE\tCLIENTS\tGOOD UNTIL\tKEY")
	for _, l := range all {
		until := "moved away"
		switch {
		case l.Fault != "":
			until = "damaged"
		case l.Folder != "":
			until = l.Expires.Format(time.DateOnly)
		}
		clients := l.Clients.String()
		if clients == "" {
			clients = "-"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", l.Name, l.Role, clients, until, l.Key)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	var faults error
	for _, l := range all {
		if l.Fault != "" {
			faults = errors.Join(faults, errors.New(l.Fault))
		}
	}
	return faults
}
