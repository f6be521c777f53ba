package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"weir/cli/console"
	"weir/internal/dirlock"
	"weir/service"
	"weir/service/member"
)

// The service folder holds a server's state. These subfolders hold the state of the other roles.
const (
	siteFolder   = "site"
	loginsFolder = "logins" // has a subfolder for each service that the user is logged in to
)

// serviceFolder returns the folder with the user's service state: $WEIR_SERVICE, or else ~/.weir.
func serviceFolder() (string, error) {
	if dir := os.Getenv("WEIR_SERVICE"); dir != "" {
		return filepath.Abs(dir)
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", console.Usagef("cannot locate the service folder; set WEIR_SERVICE: %v", err)
	}
	return filepath.Join(home, ".weir"), nil
}

var serviceAddressPattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9-]*:\w*$`)

// isServiceAddress reports whether arg names a service, such as team:, or one of its runs, such as
// team:17. An existing file or folder of the same name takes precedence.
func isServiceAddress(arg string) bool {
	_, err := os.Stat(arg)
	return err != nil && serviceAddressPattern.MatchString(arg)
}

var errNoService = errors.New("no service is running here: start it with weir serve")

// connectToService opens the user's connection to the named service. An empty name selects the only
// known service. The name "local" always refers to the server on this machine.
func connectToService(name string) (*member.Link, error) {
	dir, err := serviceFolder()
	if err != nil {
		return nil, err
	}
	name = strings.TrimSuffix(name, ":")
	folders, names := map[string]string{}, []string(nil)
	logins, _ := os.ReadDir(filepath.Join(dir, loginsFolder)) //nolint:errcheck // a missing folder means no logins
	for _, e := range logins {
		login := filepath.Join(dir, loginsFolder, e.Name())
		if _, err := member.ReadMembership(login); !errors.Is(err, member.ErrNotMember) { // a rejected login leaves no membership file
			folders[e.Name()], names = login, append(names, e.Name())
		}
	}
	if own, err := member.ReadMembership(dir); err == nil && folders[own.Service] == "" {
		folders[own.Service], names = dir, append(names, own.Service)
	}
	if site, err := member.ReadMembership(filepath.Join(dir, siteFolder)); err == nil && folders[site.Service] == "" {
		folders[site.Service] = filepath.Join(dir, siteFolder) // only by name: a site cannot submit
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
		return nil, errNoService
	} else if err != nil || l.Membership().Service != service.LocalName {
		return l, err
	}
	if free, err := dirlock.IsUnlocked(dir); err != nil || free {
		return nil, errors.Join(err, errNoService)
	}
	return l, nil
}

// serviceRun is a submitted run as its service last reported it, with the connection to refresh it.
type serviceRun struct {
	service.RunStatus
	link *member.Link
}

// findServiceRun looks up a run by its address, such as team:17.
func findServiceRun(ctx context.Context, address string) (*serviceRun, error) {
	name, text, _ := strings.Cut(address, ":")
	number, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, console.Usagef("%s: must have a run's number, such as %s:1; weir runs %s: lists them", address, name, name)
	}
	f := &serviceRun{RunStatus: service.RunStatus{Run: service.Run{Number: number}}}
	if f.link, err = connectToService(name); err != nil {
		return nil, err
	}
	err = f.refresh(ctx)
	if refused := (*member.StatusError)(nil); errors.As(err, &refused) {
		if f.isAtSite() {
			return nil, console.Usagef("%s: %v; weir audit lists the runs of this site", address, err)
		}
		return nil, console.Usagef("%s: %v; weir runs %s: lists them", address, err, name)
	}
	return f, err
}

// isAtSite reports whether the user reaches the service with the key of a site.
func (f *serviceRun) isAtSite() bool { return f.link.Membership().Me.Role == service.RoleSite }

func (f *serviceRun) refresh(ctx context.Context) error {
	var now service.RunStatus
	if err := f.link.Call(ctx, f.apiPath(""), nil, &now); err != nil {
		return err
	}
	f.RunStatus = now
	return nil
}

// pollUntil refreshes the run, with exponential backoff, until condition returns true.
func (f *serviceRun) pollUntil(ctx context.Context, condition func() bool) error {
	for wait := logPollInterval / 16; !condition(); wait = min(2*wait, logPollInterval) {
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

// apiPath returns the URL path of the run in the service's API, with suffix appended.
func (f *serviceRun) apiPath(suffix string) string { return fmt.Sprint("/runs/", f.Number, suffix) }

func (f *serviceRun) address() string {
	return service.RunAddress(f.link.Membership().Service, f.Number)
}

// stateDetail returns what a queued run is waiting for, the progress of a running run, or the
// result of a finished run.
func (f *serviceRun) stateDetail() string {
	if !f.State.IsActive() {
		return f.Result + f.Waits
	}
	parts := []string{f.Progress, "for " + console.FormatSeconds(max(0, time.Since(time.UnixMilli(f.Began)).Seconds())), f.Waits}
	return strings.Trim(strings.Join(parts, ", "), ", ")
}

// statusLine returns the run's address, state and details on one line.
func (f *serviceRun) statusLine() string {
	return replaceUnprintable(f.address() + " " + f.appendStateDetail(string(f.State)))
}

// appendStateDetail appends the run's stateDetail to prefix, with a colon where the grammar needs
// one.
func (f *serviceRun) appendStateDetail(prefix string) string {
	if detail := f.stateDetail(); strings.HasPrefix(detail, "behind ") || strings.HasPrefix(detail, "for ") {
		return prefix + " " + detail
	} else if detail != "" {
		return prefix + ": " + detail
	}
	return prefix
}
