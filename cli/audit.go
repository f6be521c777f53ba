package cli

import (
	"cmp"
	"fmt"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/service/agent"
	"weir/service/member"
)

type auditCmd struct {
	JSON bool `name:"json" help:"Print all fields of the entries as JSON."`
}

func (auditCmd) Help() string {
	return `Run it at a site. It lists when each program was allowed, and when each run started and ended on the site's data, with
the person who signed it. The site keeps a copy of each program and each config; weir never removes them.

Examples:

  weir audit
  weir audit --json`
}

// Run prints the site's audit log.
func (c *auditCmd) Run(term console.Terminal) error {
	dir, err := findJoinedSite()
	if err != nil {
		return err
	}
	entries, damagedLines, err := agent.ReadAuditLog(dir)
	if err != nil {
		return err
	}
	if len(damagedLines) > 0 {
		fmt.Fprintf(term.Err, "weir: warning: skipping damaged lines of the audit log: %v\n", damagedLines)
	}
	if c.JSON {
		return console.PrintJSON(term.Out, entries)
	}
	rows := [][]string{{"TIME", "EVENT", "RUN", "NAME", "SIGNED BY", "CODE"}}
	for _, e := range entries {
		if e.Event == agent.GroupEvent {
			rows = append(rows, []string{e.Time.Local().Format("2006-01-02 15:04:05"), e.Event, "", "", "", fmt.Sprint(e.Group)})
			continue
		}
		rows = append(rows, []string{
			e.Time.Local().Format("2006-01-02 15:04:05"), e.Event, fmt.Sprint(e.Run), e.Name, e.By + ":" + e.Key,
			cmp.Or(e.Code, "built-in model"),
		})
	}
	if err := display.PrintColumns(term.Out, rows); err != nil {
		return err
	}
	_, err = fmt.Fprintf(term.Out, "paths are relative to %s; --json also names each run's config\n", dir)
	return err
}

// findJoinedSite returns the folder of this user's site, or an error if there is none.
func findJoinedSite() (string, error) {
	dir, err := siteFolderPath()
	if err != nil {
		return "", err
	}
	if _, err := member.ReadMembership(dir); err != nil {
		return "", console.Usagef("this user has not joined a service as a site (check WEIR_SERVICE): %s: %v", dir, err)
	}
	return dir, nil
}
