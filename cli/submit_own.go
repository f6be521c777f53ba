package cli

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/flower"
	"weir/cli/internal/remote"
	"weir/config"
	"weir/internal/words"
	"weir/problem"
	"weir/problem/program"
	"weir/service"
	"weir/service/bundle"
	"weir/service/member"
)

// listSites returns the sites to which the run will be offered.
func (c *submitCmd) listSites(ctx context.Context, l *member.Link) ([]service.SiteAssignment, error) {
	var members []service.MemberStatus
	if err := l.Call(ctx, "/members", nil, &members); err != nil {
		return nil, remote.RefusalAsUsageError(err)
	}
	list := service.State{Name: l.Membership().Service}
	for _, m := range members {
		list.Members = append(list.Members, m.Member)
	}
	seats, err := list.NewAssignments(c.Sites)
	if err != nil {
		return nil, console.Usagef("%v", err)
	}
	return seats, nil
}

// overrideClientCount says that each site is one client, and returns the overrides with their number.
func (c *submitCmd) overrideClientCount(term console.Terminal, sites int) []string {
	fmt.Fprintf(term.Err, "weir: setting clients.count to %d, since each site of this run is one client\n", sites)
	return append(slices.Clone(c.Set), fmt.Sprint("clients.count=", sites))
}

// siteCountTimeout limits how long an unreachable service delays the report of a config's error.
const siteCountTimeout = 10 * time.Second

// countSitesAfter sets clients.count from the sites after an error of the config, and reports whether it
// has. Keys such as clients.maximum are valid only with that number. Counting only then keeps a config's
// errors ahead of those of the service.
func (c *submitCmd) countSitesAfter(ctx context.Context, term console.Terminal, loadErr error) bool {
	if invalid := (*config.Error)(nil); !errors.As(loadErr, &invalid) || invalid.Key == "" || c.Config == "-" {
		return false
	}
	l, err := remote.Connect(c.To)
	if err != nil || l.Membership().Service == service.LocalName {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, siteCountTimeout)
	defer cancel()
	seats, err := c.listSites(ctx, l)
	if err != nil || service.CountOwnDataSites(seats) != len(seats) {
		return false
	}
	c.Set = c.overrideClientCount(term, len(seats))
	return true
}

// loadConfigForSiteData sets clients.own_data for a trainer if every site of the run has its own
// data, and checks that a run with own tables has no other sites.
func (c *submitCmd) loadConfigForSiteData(cfg *config.Config, seats []service.SiteAssignment) (err error) {
	if i := slices.IndexFunc(seats, func(s service.SiteAssignment) bool { return !s.Own }); i >= 0 {
		if cfg.HasOwnTables() {
			return cfg.Fault("problem.dataset", "the site %s has shared data, not a table of its own: choose the sites with --sites", seats[i].Site)
		}
		return nil
	}
	if _, isProgram := cfg.Problem.Config.(program.Config); !isProgram || cfg.IsSet("clients.own_data") {
		return nil
	}
	*cfg, err = flower.LoadConfigForSites(c.Config,
		slices.Concat(c.Set, []string{fmt.Sprint("clients.count=", len(seats)), "clients.own_data=true"}))
	return err
}

var tableExtensions = []string{".csv", ".tsv", ".parquet", ".jsonl", ".xlsx", ".xls", ".feather"}

func isTableFile(name string) bool {
	return slices.Contains(tableExtensions, path.Ext(strings.TrimSuffix(strings.ToLower(name), ".gz")))
}

// checkDataFileUploadAllowed keeps tables from being copied to other organisations unasked. Sites
// with shared data exist to train on the submitter's data, so a run on those alone needs no flag.
func (c *submitCmd) checkDataFileUploadAllowed(cfg *config.Config, b *bundle.Bundle, seats []service.SiteAssignment) error {
	if c.SendTables || !slices.ContainsFunc(seats, func(s service.SiteAssignment) bool { return s.Own }) {
		return nil
	}
	var tables []string
	for _, f := range b.Files {
		if isTableFile(f.Name) || isDataSetFile(cfg, f.Name) {
			tables = append(tables, f.Name)
		}
	}
	if tables == nil {
		return nil
	}
	next := "to train each site on its own table, write problem.dataset: own:" + path.Base(tables[len(tables)-1])
	if _, isProgram := cfg.Problem.Config.(program.Config); isProgram {
		next = "to keep them here, list them in .gitignore"
	}
	return console.Usagef("%s would be copied to all servers and sites: %s; to send the copies, add --send-tables",
		words.ShortList(tables), next)
}

// isDataSetFile reports whether a built-in model reads its data from the bundle's file name.
func isDataSetFile(cfg *config.Config, name string) bool {
	reads, is := cfg.Problem.Config.(problem.Reads)
	return is && cfg.Uses("problem.dataset") &&
		slices.ContainsFunc(reads.Files(), func(file string) bool { return strings.HasSuffix(file, "/"+name) })
}
