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

	"weir/internal/dirlock"
	"weir/service"
	"weir/service/member"
)

// The user's folder of services is that of a server. These folders in it belong to other members.
const (
	siteFolder   = "site"
	loginsFolder = "logins" // one for each service
)

// serviceFolder is the user's folder of services.
func serviceFolder() (string, error) {
	if dir := os.Getenv("WEIR_SERVICE"); dir != "" {
		return filepath.Abs(dir)
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", usage("where is the service's folder? Name it in WEIR_SERVICE: %v", err)
	}
	return filepath.Join(home, ".weir"), nil
}

var address = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9-]*:\w*$`)

// isAddress reports whether an argument names a service, as team:, or one of its runs, as team:17.
// A folder of that name wins.
func isAddress(arg string) bool {
	_, err := os.Stat(arg)
	return err != nil && address.MatchString(arg)
}

var errNoService = errors.New("no service is running here: start it with weir serve")

// linkTo opens the user's link to the service with a name, or to the only one if that is empty. The
// server on this machine is also called local.
func linkTo(name string) (*member.Link, error) {
	dir, err := serviceFolder()
	if err != nil {
		return nil, err
	}
	name = strings.TrimSuffix(name, ":")
	folders, names := map[string]string{}, []string(nil)
	logins, _ := os.ReadDir(filepath.Join(dir, loginsFolder)) //nolint:errcheck // there are none
	for _, e := range logins {
		login := filepath.Join(dir, loginsFolder, e.Name())
		if _, err := member.ReadCard(login); !errors.Is(err, member.ErrNone) { // else its invitation was refused
			folders[e.Name()], names = login, append(names, e.Name())
		}
	}
	if own, err := member.ReadCard(dir); err == nil && folders[own.Service] == "" {
		folders[own.Service], names = dir, append(names, own.Service)
	}
	folders[service.Local] = dir
	switch {
	case name == "" && len(names) > 1:
		return nil, usage("which service? Name one with --to: %s:", strings.Join(names, ": or "))
	case name == "":
		name = append(names, service.Local)[0]
	case folders[name] == "":
		return nil, usage("%s: no such folder, and you are not logged in to such a service: weir login takes an invitation", name)
	}
	l, err := member.Open(folders[name])
	if errors.Is(err, member.ErrNone) {
		return nil, errNoService
	} else if err != nil || l.Card().Service != service.Local {
		return l, err
	}
	if free, err := dirlock.Free(dir); err != nil || free {
		return nil, errors.Join(err, errNoService)
	}
	return l, nil
}

// found is a run of a service.
type found struct {
	service.Shown
	link *member.Link
}

// find looks up the run with an address.
func find(ctx context.Context, address string) (*found, error) {
	name, text, _ := strings.Cut(address, ":")
	number, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, usage("%s: must have a run's number, such as %s:1; weir runs %s: lists them", address, name, name)
	}
	f := &found{Shown: service.Shown{Run: service.Run{Number: number}}}
	if f.link, err = linkTo(name); err != nil {
		return nil, err
	}
	err = f.refresh(ctx)
	if refused := (*member.Refusal)(nil); errors.As(err, &refused) {
		return nil, usage("%s: %v; weir runs %s: lists them", address, err, name)
	}
	return f, err
}

func (f *found) refresh(ctx context.Context) error {
	var now service.Shown
	if err := f.link.Ask(ctx, f.path(""), nil, &now); err != nil {
		return err
	}
	f.Shown = now
	return nil
}

// await asks for the run until a condition holds.
func (f *found) await(ctx context.Context, holds func() bool) error {
	for wait := followEvery / 16; !holds(); wait = min(2*wait, followEvery) {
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

// path is that of a request about the run.
func (f *found) path(what string) string { return fmt.Sprint("/runs/", f.Number, what) }

func (f *found) address() string { return service.Address(f.link.Card().Service, f.Number) }

// detail says for whom a queued run waits, how far one is that is at work, or what became of it.
func (f *found) detail() string {
	if !f.State.Works() {
		return f.Result + f.Waits
	}
	parts := []string{f.Progress, "for " + seconds(max(0, time.Since(time.UnixMilli(f.Began)).Seconds())), f.Waits}
	return strings.Trim(strings.Join(parts, ", "), ", ")
}

// says is the run's state in a line.
func (f *found) says() string {
	return printable(f.address() + " " + f.after(string(f.State)))
}

// after returns a word with the run's details.
func (f *found) after(word string) string {
	if detail := f.detail(); strings.HasPrefix(detail, "behind ") || strings.HasPrefix(detail, "for ") {
		return word + " " + detail
	} else if detail != "" {
		return word + ": " + detail
	}
	return word
}
