package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/config"
	"weir/internal/words"
	"weir/service/agent"
)

type allowCmd struct {
	ID     string `arg:"" optional:"" name:"review" help:"ID of the review to approve, as listed by weir allow."`
	Budget bool   `help:"Show the account of the site's privacy budget (leaves.epsilon in site.yaml), and open it if there is none."`
}

func (allowCmd) Help() string {
	return `Run it at a site. It lists the programs that are waiting for review, with their signer, command and files, the
settings of the first waiting run, and the difference from the last allowed program.

An approved program runs whenever the same person submits it again, with any settings and problem.args. Any change to a file
or to the command needs a new review.

Examples:

  weir allow
  weir allow 3fa9c2d07be1465a90cd
  weir allow --budget`
}

// Run lists the pending reviews, approves one, or shows the privacy budget.
func (c *allowCmd) Run(ctx context.Context, term console.Terminal) error {
	dir, err := findJoinedSite()
	if err != nil {
		return err
	}
	switch {
	case c.Budget && c.ID != "":
		return console.Usagef("--budget takes no review: run weir allow %s by itself", c.ID)
	case c.Budget:
		return showPrivacyBudget(ctx, term.Out, dir)
	case c.ID != "":
		file, err := agent.ApproveReview(dir, c.ID)
		if err != nil {
			return console.Usagef("%v", err)
		}
		_, err = fmt.Fprintf(term.Out, "allowed; to revoke the approval, remove %s\n", file)
		return err
	}
	all, err := agent.PendingReviews(dir)
	if err == nil && len(all) == 0 {
		_, err = fmt.Fprintln(term.Out, "no run is waiting for review")
	}
	for _, r := range all {
		err = errors.Join(err, display.PrintColumns(term.Out, formatReview(dir, &r)))
	}
	return err
}

func formatReview(dir string, r *agent.Review) [][]string {
	rows := [][]string{{"run", fmt.Sprint(r.Run, ", ", r.Name)}, {"signed by", r.By + ":" + r.Key}}
	if len(r.Code.Command) == 0 {
		rows = append(rows, []string{"command", "none: built-in models, on the data sets of " + agent.SiteFile})
	} else {
		var command []string
		for _, word := range r.Code.Command {
			command = append(command, display.ShellQuote(word))
		}
		rows = append(rows, []string{"command", strings.Join(command, " ")}, []string{"files in", r.FilesFolder(dir)})
	}
	for _, f := range r.Code.Files {
		rows = append(rows, []string{"", f.Name + ", " + words.Bytes(uint64(f.Size))})
	}
	addLines := func(title string, lines []string) {
		for _, line := range lines {
			rows, title = append(rows, []string{title, strings.ReplaceAll(line, "\t", "    ")}), ""
		}
	}
	if text, err := os.ReadFile(r.ConfigPath(dir)); err == nil {
		addLines("config", append([]string{r.ConfigPath(dir)}, formatSettings(text)...))
	}
	if last, found := r.LastApproved(dir); found && len(r.Code.Command) > 0 {
		since := fmt.Sprintf("since the program allowed for run %d, %s", last.Run, last.Name)
		addLines("changes", append([]string{since}, r.DiffFrom(dir, &last)...))
	}
	return append(rows, []string{"to allow it", "weir allow " + r.ID}, nil)
}

// formatSettings returns a line for each key of a config's problem section, and for each other
// section. It shows the defaults too, since the submitter decides which values are marked as such.
func formatSettings(text []byte) (lines []string) {
	settings, err := config.Flatten(text)
	if err != nil {
		return []string{err.Error()}
	}
	previous := ""
	for _, s := range settings {
		section, key, isNested := strings.Cut(s.Key, ".")
		switch {
		case !isNested || section == "problem":
			lines = append(lines, s.Key+": "+s.Value)
		case section == previous:
			lines[len(lines)-1] += ", " + key + "=" + s.Value
		default:
			lines = append(lines, section+": "+key+"="+s.Value)
		}
		previous = section
	}
	return lines
}
