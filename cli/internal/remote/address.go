package remote

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/internal/dirlock"
	"weir/service"
	"weir/service/member"
)

// The service folder holds a server's state. These subfolders hold the state of the other roles.
const (
	SiteFolder   = "site"
	LoginsFolder = "logins" // has a subfolder for each service that the user is logged in to
)

// ServiceFolder returns the folder with the user's service state: $WEIR_SERVICE, or else ~/.weir.
func ServiceFolder() (string, error) {
	if dir := os.Getenv("WEIR_SERVICE"); dir != "" {
		return filepath.Abs(dir)
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", console.Usagef("cannot locate the service folder; set WEIR_SERVICE: %v", err)
	}
	return filepath.Join(home, ".weir"), nil
}

// AddressPattern matches the address of a service or of one of its runs, such as team: or team:17.
var AddressPattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9-]*:\w*$`)

// IsAddress reports whether arg names a service, such as team:, or one of its runs, such as
// team:17. An existing file or folder of the same name takes precedence.
func IsAddress(arg string) bool {
	_, err := os.Stat(arg)
	return err != nil && AddressPattern.MatchString(arg)
}

// ErrNoService is returned by Connect if this machine has no local queue.
var ErrNoService = errors.New("no service is running here: start it with weir serve")

// Connect opens the user's connection to the named service. An empty name selects the only
// known service. The name "local" always refers to the server on this machine.
func Connect(name string) (*member.Link, error) {
	dir, err := ServiceFolder()
	if err != nil {
		return nil, err
	}
	name = strings.TrimSuffix(name, ":")
	folders, names := map[string]string{}, []string(nil)
	logins, _ := os.ReadDir(filepath.Join(dir, LoginsFolder)) //nolint:errcheck // a missing folder means no logins
	for _, e := range logins {
		login := filepath.Join(dir, LoginsFolder, e.Name())
		if _, err := member.ReadMembership(login); !errors.Is(err, member.ErrNotMember) { // a rejected login leaves no membership file
			folders[e.Name()], names = login, append(names, e.Name())
		}
	}
	if own, err := member.ReadMembership(dir); err == nil && folders[own.Service] == "" {
		folders[own.Service], names = dir, append(names, own.Service)
	}
	if site, err := member.ReadMembership(filepath.Join(dir, SiteFolder)); err == nil && folders[site.Service] == "" {
		folders[site.Service] = filepath.Join(dir, SiteFolder) // only by name: a site cannot submit
	}
	folders[service.LocalName] = dir
	switch {
	case name == "" && len(names) > 1:
		return nil, console.Usagef("you are logged in to several services; choose one with --to: %s:", strings.Join(names, ": or "))
	case name == "":
		name = append(names, service.LocalName)[0]
	case folders[name] == "":
		return nil, console.Usagef("%s: no such folder, and you are not logged in to a service of that name: use weir login with an invitation", name)
	}
	l, err := member.Open(folders[name])
	if errors.Is(err, member.ErrNotMember) {
		return nil, ErrNoService
	} else if err != nil || l.Membership().Service != service.LocalName {
		return l, err
	}
	if free, err := dirlock.IsUnlocked(dir); err != nil || free {
		return nil, errors.Join(err, ErrNoService)
	}
	return l, nil
}

// Run is a submitted run as its service last reported it, with the connection to refresh it.
type Run struct {
	service.RunStatus
	Link *member.Link
}

// FindRun looks up a run by its address, such as team:17.
func FindRun(ctx context.Context, address string) (*Run, error) {
	name, text, _ := strings.Cut(address, ":")
	number, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, console.Usagef("%s: must have a run's number, such as %s:1; weir runs %s: lists them", address, name, name)
	}
	f := &Run{RunStatus: service.RunStatus{Run: service.Run{Number: number}}}
	if f.Link, err = Connect(name); err != nil {
		return nil, err
	}
	err = f.refresh(ctx)
	if refused := (*member.StatusError)(nil); errors.As(err, &refused) {
		if f.IsAtSite() {
			return nil, console.Usagef("%s: %v; weir audit lists the runs of this site", address, err)
		}
		return nil, console.Usagef("%s: %v; weir runs %s: lists them", address, err, name)
	}
	return f, err
}

// IsAtSite reports whether the user reaches the service with the key of a site.
func (f *Run) IsAtSite() bool { return f.Link.Membership().Me.Role == service.RoleSite }

func (f *Run) refresh(ctx context.Context) error {
	var now service.RunStatus
	if err := f.Link.Call(ctx, f.APIPath(""), nil, &now); err != nil {
		return err
	}
	f.RunStatus = now
	return nil
}

// PollUntil refreshes the run, with exponential backoff, until condition returns true.
func (f *Run) PollUntil(ctx context.Context, condition func() bool) error {
	for wait := LogPollInterval / 16; !condition(); wait = min(2*wait, LogPollInterval) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
		if err := f.refresh(ctx); err != nil {
			return err
		}
	}
	return nil
}

// APIPath returns the URL path of the run in the service's API, with suffix appended.
func (f *Run) APIPath(suffix string) string { return fmt.Sprint("/runs/", f.Number, suffix) }

// Address returns the run's address, such as team:17.
func (f *Run) Address() string {
	return service.RunAddress(f.Link.Membership().Service, f.Number)
}

// StateDetail returns what a queued run is waiting for, the progress of a running run, or the
// result of a finished run.
func (f *Run) StateDetail() string {
	if !f.State.IsActive() {
		return f.Result + f.Waits
	}
	parts := []string{f.Progress, "for " + console.FormatSeconds(max(0, time.Since(time.UnixMilli(f.Began)).Seconds())), f.Waits}
	return strings.Trim(strings.Join(parts, ", "), ", ")
}

// StatusLine returns the run's address, state and details on one line.
func (f *Run) StatusLine() string {
	return display.ReplaceUnprintable(f.Address() + " " + f.AppendStateDetail(string(f.State)))
}

// AppendStateDetail appends the run's stateDetail to prefix, with a colon where the grammar needs
// one.
func (f *Run) AppendStateDetail(prefix string) string {
	if detail := f.StateDetail(); strings.HasPrefix(detail, "behind ") || strings.HasPrefix(detail, "for ") {
		return prefix + " " + detail
	} else if detail != "" {
		return prefix + ": " + detail
	}
	return prefix
}

// RefusalAsUsageError turns a server's refusal into a usage error. Other errors pass through,
// including that of a service without a leader.
func RefusalAsUsageError(err error) error {
	if r := (*member.StatusError)(nil); errors.As(err, &r) && r.Status != http.StatusServiceUnavailable {
		lines := strings.Split(r.Text, "\n")
		for i := range lines {
			lines[i] = display.ReplaceUnprintable(lines[i])
		}
		return console.Usagef("%s", strings.Join(lines, "\n"))
	}
	return err
}
