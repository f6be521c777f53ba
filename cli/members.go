package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/remote"
	"weir/service"
	"weir/service/member"
)

type inviteCmd struct {
	Name string       `arg:"" help:"Name of the new member: letters, digits and -."`
	Role service.Role `default:"site" enum:"site,submit,server" help:"Role of the member: site trains, submit is a person who submits runs, server hosts the service (default: ${default})."`
}

func (inviteCmd) Help() string {
	return `Run it on a server. It prints the command for the new member. The invitation in it can be used once and expires after a
day; treat it like a password. The member generates its own key, which never leaves its machine.

Inviting an existing member replaces that member's key when the invitation is used. weir members lists and revokes members.

Examples:

  weir invite st-mary
  weir invite ada --role submit
  weir invite srv2 --role server`
}

// Run prints an invitation.
func (c *inviteCmd) Run(ctx context.Context, term console.Terminal) error {
	l, err := remote.Connect(service.LocalName)
	if errors.Is(err, remote.ErrNoService) {
		return console.Usagef("no server is running on this machine: run weir invite on a server, or start one with weir serve --host NAME")
	} else if err != nil {
		return err
	}
	i := member.NewInvitation(c.Name, l.Membership().Me)
	hashed := service.Invitation{Name: c.Name, Role: c.Role, Secret: member.HashSecret(i.Secret)}
	if err := l.Call(ctx, "/invitations", hashed, nil); err != nil {
		return remote.RefusalAsUsageError(err)
	}
	command := map[service.Role]string{
		service.RoleSite: "join", service.RoleSubmitter: "login", service.RoleServer: "serve --host HOST --join",
	}
	_, err = fmt.Fprintf(term.Out, "weir %s '%s'\n", command[c.Role], i)
	return err
}

type membersCmd struct {
	Service string `name:"to" placeholder:"SERVICE:" help:"The service, such as team:, if you are logged in to several."`
	Revoke  string `placeholder:"NAME" help:"Revoke a member or an invitation. Works only on a server."`
	JSON    bool   `name:"json" help:"Print the list as JSON."`
	Page    bool   `help:"Print an address at which your browser shows the service's runs and sites, for twelve hours."`
}

func (membersCmd) Help() string {
	return `Lists the servers, sites and people of a service. A revoked member loses all access: a site leaves its runs, and its
workers stop.

Examples:

  weir members
  weir members --revoke st-mary`
}

// Run lists the members, or revokes one.
func (c *membersCmd) Run(ctx context.Context, term console.Terminal) error {
	l, err := remote.Connect(c.Service)
	if err != nil {
		return err
	}
	if c.Page && c.Revoke == "" {
		var address string
		if err := l.Call(ctx, "/page", nil, &address); err != nil {
			return remote.RefusalAsUsageError(err)
		}
		_, err = fmt.Fprintln(term.Out, display.ReplaceUnprintable(address))
		return err
	}
	if c.Revoke != "" {
		if err := l.CallLongRunning(ctx, "/members/"+url.PathEscape(c.Revoke)+"/revoke", true, nil); err != nil {
			return remote.RefusalAsUsageError(err)
		}
		_, err := fmt.Fprintf(term.Out, "%s is no longer a member of %s\n", c.Revoke, l.Membership().Service)
		return err
	}
	var all []service.MemberStatus
	if err := l.Call(ctx, "/members", nil, &all); err != nil {
		return remote.RefusalAsUsageError(err)
	}
	if c.JSON {
		return console.PrintJSON(term.Out, all)
	}
	rows := [][]string{{"NAME", "ROLE", "STATE", "BUILD", "KEY", ""}}
	for _, m := range all {
		build, more := "", ""
		if m.Build != "" {
			build = shortCommitHash(m.Build)
		}
		if m.Host != "" {
			more = member.URL(m.Member)
		} else if m.Role == service.RoleSite && m.Works {
			more = map[bool]string{true: "own data", false: "shared data"}[m.Own]
		}
		rows = append(rows, []string{m.Name, string(m.Role), m.Says, build, m.Key, more})
	}
	return display.PrintColumns(term.Out, rows)
}

type loginCmd struct {
	Invitation member.Invitation `arg:"" help:"The invitation printed by weir invite NAME --role submit, in quotes."`
}

func (loginCmd) Help() string {
	return `Generates your key in ~/.weir, and registers it with the service. From then on, weir submit signs your runs with that key
and sends them to the service. Connections go through the proxy in HTTPS_PROXY if that is set.

Example:

  weir login 'https://srv1.example.org:443/#ada.SECRET.KEY'`
}

// Run registers the user as a member who may submit runs.
func (c *loginCmd) Run(ctx context.Context, term console.Terminal) error {
	dir, err := remote.ServiceFolder()
	if err != nil {
		return err
	}
	v, err := c.Invitation.FetchServers(ctx)
	if err != nil {
		return err
	}
	umask(0o077)
	l, err := member.Join(ctx, filepath.Join(dir, remote.LoginsFolder, v.Name), c.Invitation, service.Member{Role: service.RoleSubmitter})
	if err != nil {
		return remote.RefusalAsUsageError(err)
	}
	me := l.Membership().Me
	_, err = fmt.Fprintf(term.Out, "logged in as %s to %s; sites know you as %s:%s; weir submit CONFIG adds a run\n",
		me.Name, v.Name, me.Name, me.Key)
	return err
}
