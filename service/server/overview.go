package server

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"weir/internal/words"
	"weir/report"
	"weir/report/chart"
	"weir/service"
	"weir/service/member"
)

// This file serves the service's root page, which lists its runs and machines.

// overviewScope stands for the root page in an access token, where a run's page has the run's number.
const overviewScope = "overview"

// maxOverviewRuns is the number of runs on the root page, newest first.
const maxOverviewRuns = 100

// handleOverviewURL returns the address at which the caller's browser gets the root page.
func (s *server) handleOverviewURL(c *apiCall) (any, error) {
	token := s.makeAccessToken(overviewScope, c.caller, time.Now().Add(accessTokenLifetime).Unix())
	return member.URL(s.self) + "/?pass=" + token, nil
}

// handleOverview serves the root page to a person or a server, identified by its key or by a token.
func (s *server) handleOverview(c *apiCall) (any, error) {
	token, until := c.URL.Query().Get("pass"), time.Now().Add(accessTokenLifetime).Unix()
	if m, isValid := s.checkAccessToken(c.state, overviewScope, token, time.Now()); isValid {
		c.caller, until = m, parseTokenExpiry(token) // the page's links must not outlive its token
	}
	if c.caller.Role != service.RoleSubmitter && c.caller.Role != service.RoleServer {
		return nil, httpError{http.StatusForbidden, errors.New(
			"this page is for members: after weir login, weir members --page prints an address for your browser")}
	}
	runs, err := s.handleListRuns(c)
	var members any
	if err == nil {
		members, err = s.handleListMembers(c)
	}
	if errors.Is(err, errNotLeader) {
		return nil, httpError{http.StatusServiceUnavailable, errors.New("this server no longer leads: weir members --page prints a new address")}
	} else if err != nil {
		return nil, err
	}
	runList, _ := runs.([]service.RunStatus)
	memberList, _ := members.([]service.MemberStatus)
	active := 0
	for _, r := range runList {
		if r.State.IsActive() {
			active++
		}
	}
	page := report.Overview{
		Kicker: "weir · service · logged in as " + c.caller.Name, Title: c.state.Name, Source: "the state of " + s.self.Name,
		Lede:   []string{fmt.Sprintf("%s, %d of them active.", words.Count(len(runList), "run"), active)},
		Tables: []report.Table{s.buildRunTable(c, runList, until), buildMachineTable(memberList)},
	}
	header := c.w.Header()
	header.Set("Content-Type", "text/html; charset=utf-8")
	header.Set("Cache-Control", "no-store")
	header.Set("Referrer-Policy", "no-referrer") // the address holds the token
	header.Set("X-Frame-Options", "DENY")
	return responseWritten{}, page.Write(c.w)
}

// buildRunTable lists runs, with links to their live pages that are valid until the given Unix time.
func (s *server) buildRunTable(c *apiCall, runs []service.RunStatus, until int64) report.Table {
	t := report.Table{ID: "runs", Title: "Runs", Head: []string{"", "name", "by", "state", "metric", "submitted (UTC)", "details"}}
	if len(runs) > maxOverviewRuns {
		t.Note, runs = fmt.Sprintf("The newest %d runs; weir runs --json lists all.", maxOverviewRuns), runs[len(runs)-maxOverviewRuns:]
	}
	for _, r := range slices.Backward(runs) {
		metric, details := "", report.Cell{Text: fmt.Sprintf("%.80s", cmp.Or(r.Progress, r.Waits, r.Result))}
		if r.Metric.Name != "" {
			metric = r.Metric.Name + " " + chart.Number(r.Metric.Value)
		}
		if _, err := s.localNode(&r.Run); err == nil && r.IsAccessibleBy(c.caller) {
			number := fmt.Sprint(r.Number)
			token := s.makeAccessToken(number, c.caller, until)
			details.Text, details.Link = cmp.Or(details.Text, "live page"), "/runs/"+number+"/page/"+token+"/"
		}
		t.Rows = append(t.Rows, []report.Cell{
			{Text: service.RunAddress(c.state.Name, r.Number)},
			{Text: r.Name},
			{Text: r.By},
			{Text: string(r.State)},
			{Text: metric},
			{Text: time.UnixMilli(r.Submitted).UTC().Format("2 Jan 15:04")},
			details,
		})
	}
	return t
}

func buildMachineTable(members []service.MemberStatus) report.Table {
	t := report.Table{ID: "sites", Title: "Sites and servers", Head: []string{"", "role", "status", "own data"}}
	for _, m := range members {
		ownData := ""
		if m.Own {
			ownData = "yes"
		}
		if m.Role != service.RoleSubmitter {
			t.Rows = append(t.Rows, []report.Cell{{Text: m.Name}, {Text: string(m.Role)}, {Text: m.Says}, {Text: ownData}})
		}
	}
	return t
}
