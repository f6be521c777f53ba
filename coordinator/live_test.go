package coordinator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"weir/coordinator/web"
	"weir/internal/headless"
	"weir/internal/suite"
)

// seen waits until the page says one of these.
func seen(t *testing.T, b *headless.Browser, words ...string) {
	t.Helper()
	var text string
	for began := time.Now(); time.Since(began) < suite.HangTimeout; time.Sleep(50 * time.Millisecond) {
		text = evaluate[string](t, b, `document.querySelector("main").innerText`)
		if slices.ContainsFunc(words, func(w string) bool { return strings.Contains(text, w) }) {
			return
		}
	}
	t.Fatalf("the page never says %q: %s", words, text)
}

func open(t *testing.T, b *headless.Browser, url string) {
	t.Helper()
	if err := chromedp.Do(b.Ctx, chromedp.Navigate(url)); err != nil {
		t.Fatal(err)
	}
}

// The page follows its run from the wait for clients to the end, without being loaded again: it
// says what is waited for, where the run is, that nobody leads, that the run is over. It asks for
// nothing but itself.
func TestLivePage_Long(t *testing.T) {
	suite.Long(t)
	b := headless.Open(t)
	s := newHTTPLab(t, loadConfig(t, onSite), 3)
	urls := s.startNodes()
	leader := statusUntil(t, urls[0], "a leader", func(s *web.Status) bool { return s.Leader != "" }).Leader
	watched := slices.IndexFunc(s.ids, func(id string) bool { return id != leader })
	b.SetViewport(t, 1280, "light")
	open(t, b, urls[watched])
	seen(t, b, "Waiting for 6 clients")
	b.MeasurePage(t, "live-waiting").Check(t, 1280, "light")
	evaluate[any](t, b, `void (document.querySelector("h1").stays = true)`)

	s.startWorker("worker-1", 0, 1, 2)
	s.startWorker("worker-2", 3, 4, 5)
	seen(t, b, "node-1 is the leader", "node-2 is the leader", "node-3 is the leader") // a busy machine may change the leader
	for _, words := range []string{"Test accuracy", "Staleness over time", "follower", "worker-2", "1–6 of 6 clients"} {
		seen(t, b, words)
	}
	for _, scheme := range []string{"light", "dark"} {
		b.SetViewport(t, 1280, scheme)
		b.MeasurePage(t, "live-"+scheme).Check(t, 1280, scheme)
	}
	b.SetViewport(t, 360, "light")
	b.MeasurePage(t, "live-phone").Check(t, 360, "light")

	for i, id := range s.ids {
		if i != watched {
			s.stopOne(s.nodes, id, s.nodes[id])
		}
	}
	seen(t, b, "No leader.")
	seen(t, b, "1 of 3 nodes are reachable, and 2 are needed")
	b.SetViewport(t, 1280, "light")
	b.MeasurePage(t, "live-leaderless").Check(t, 1280, "light")
	s.stopOne(s.nodes, s.ids[watched], s.nodes[s.ids[watched]])
	seen(t, b, "This node has not answered for")
	if !evaluate[bool](t, b, `document.querySelector("h1").stays === true`) {
		t.Error("the heading is another element than before: the page was not changed in place")
	}
	for _, said := range b.ConsoleErrors() {
		if !strings.Contains(said, "ERR_CONNECTION_REFUSED") && !strings.Contains(said, "ERR_EMPTY_RESPONSE") {
			t.Errorf("the browser complained: %s", said)
		}
	}
	for _, address := range b.RequestedURLs() {
		if address != urls[watched]+"/" && address != urls[watched]+"/main" && !strings.HasPrefix(address, "data:") {
			t.Errorf("the page asked for %s", address)
		}
	}
}

// A page that was open when its run ended says so, and keeps saying so when the node has ended.
func TestLivePageOfARunThatEnds_Long(t *testing.T) {
	suite.Long(t)
	b := headless.Open(t)
	s := newHTTPLab(t, loadConfig(t, onSite, "stop.versions=60"), 1)
	urls := s.startNodes()
	open(t, b, urls[0])
	s.startWorker("worker-1", 0, 1, 2, 3, 4, 5)
	seen(t, b, "Finished: ended by stop.versions after version 60")
	seen(t, b, "The run is over and this node has ended.")
	b.MeasurePage(t, "live-over").Check(t, 1280, "light")
}

func evaluate[T any](t *testing.T, b *headless.Browser, script string) T {
	t.Helper()
	value, err := chromedp.Run(b.Ctx, chromedp.Evaluate[T](script))
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// With ten thousand clients the page stays short, on a phone too, and leads to every one of them:
// by pages, in any order, and by a search. All of them are absent here, which makes the page no
// shorter.
func TestLivePageOfThousands_Full(t *testing.T) {
	suite.Full(t)
	b := headless.Open(t)
	s := newHTTPLab(t, loadConfig(t, "name: thousands\nproblem: {kind: none, dim: 100}\nclients: {count: 10000}"), 1)
	urls := s.startNodes()
	b.SetViewport(t, 1400, "light")
	began := time.Now()
	open(t, b, urls[0])
	seen(t, b, "1–25 of 10,000 clients")
	t.Logf("open after %v", time.Since(began))
	seen(t, b, "Waiting for 10,000 clients")
	b.MeasurePage(t, "thousands").Check(t, 1400, "light")

	follow := func(selector, words string) {
		t.Helper()
		evaluate[any](t, b, `void document.querySelector("`+selector+`").click()`)
		seen(t, b, words)
	}
	follow(`.pager a:last-child`, "26–50 of 10,000 clients")
	follow(`#clients thead th:nth-child(1) a`, "client ↑")
	follow(`#clients thead th:nth-child(1) a`, "9999")
	evaluate[any](t, b, `void (document.querySelector("[name=find]").value = "absent 17")`)
	follow(`.find button`, "1–1 of 1 client found among 10,000")
	if at := evaluate[string](t, b, `location.search`); at != "?find=absent+17&sort=-client" {
		t.Errorf("the address is %s: it is to lead to the same clients", at)
	}
	open(t, b, urls[0]+"/?sort=-client&page=2#clients")
	b.SetViewport(t, 400, "light")
	b.MeasurePage(t, "thousands-phone").Check(t, 400, "light")
	if height := evaluate[int](t, b, `document.body.scrollHeight`); height > 5000 {
		t.Errorf("the page is %d pixels long", height)
	}
	if said := b.ConsoleErrors(); said != nil {
		t.Errorf("the browser complained: %q", said)
	}
}
