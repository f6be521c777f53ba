package cli

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/flower"
	"weir/config"
	"weir/internal/words"
	"weir/problem"
	"weir/problem/program"
	"weir/service"
	"weir/service/bundle"
)

// versionedBuildPattern matches the builds since 0.3.0. Earlier builds do not know
// clients.own_data.
var versionedBuildPattern = regexp.MustCompile(`^weir \d+\.\d+\.\d+`)

// loadConfigForSiteData sets clients.own_data for a trainer if every site of the run has its own
// data, and checks that a run with own tables has no other sites.
func (c *submitCmd) loadConfigForSiteData(cfg *config.Config, seats []service.SiteAssignment, members []service.MemberStatus) (err error) {
	if i := slices.IndexFunc(seats, func(s service.SiteAssignment) bool { return !s.Own }); i >= 0 {
		if cfg.HasOwnTables() {
			return cfg.Fault("problem.dataset", "the site %s has shared data, not a table of its own: choose the sites with --sites", seats[i].Site)
		}
		return nil
	}
	hasOldMachine := slices.ContainsFunc(members, func(m service.MemberStatus) bool {
		takesPart := m.Role == service.RoleServer || len(c.Sites) == 0 || slices.Contains(c.Sites, m.Name)
		return takesPart && m.Build != "" && !versionedBuildPattern.MatchString(m.Build)
	})
	if _, isProgram := cfg.Problem.Config.(program.Config); !isProgram || cfg.IsSet("clients.own_data") || hasOldMachine {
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
