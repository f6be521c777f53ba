package docs

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"weir/internal/headless"
	"weir/internal/suite"
)

// A small repository builds with a page that the navigation lacks, and fails with each broken link.
func TestSiteBuildIsStrict(t *testing.T) {
	mkdocs := suite.Tool(t, "mkdocs/bin/mkdocs")
	for _, c := range []struct{ name, text, complaint string }{
		{"sound", "[a](README.md#start), [b](../scripts/site), [c](../mkdocs.yml), $`\\frac12`$", ""},
		{"page", "[a](gone.md)", "gone.md"},
		{"anchor", "[a](README.md#gone)", "#gone"},
		{"folder", "[a](../scripts/gone)", "scripts/gone"},
		{"formula", "$`\\gone x`$", `\gone`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := os.CopyFS(filepath.Join(dir, "scripts/site"), os.DirFS("../scripts/site")); err != nil {
				t.Fatal(err)
			}
			for name, text := range map[string]string{
				"mkdocs.yml": read(t, "../mkdocs.yml"), "README.md": "# weir", "examples/README.md": "# Examples",
				"docs/README.md":                     "# Index\n## Start\n## Examples\n| [All](../examples/README.md) |",
				filepath.Join("docs", "unlisted.md"): "# Unlisted\n\n" + c.text,
			} {
				path := filepath.Join(dir, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
					t.Fatal(err)
				}
			}
			build := exec.Command("sh", "-c", `git init -q && "$0" build`, mkdocs)
			build.Dir = dir
			out, err := build.CombinedOutput()
			if (err == nil) != (c.complaint == "") || !strings.Contains(string(out), c.complaint) {
				t.Errorf("%v, want a complaint about %q:\n%s", err, c.complaint, out)
			}
		})
	}
}

// waitFor evaluates a condition in the page until it holds. The page may navigate meanwhile.
func waitFor(t *testing.T, b *headless.Browser, condition string) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		holds, err := chromedp.Run(b.Ctx, chromedp.Evaluate[bool]("Boolean("+condition+")"))
		if holds {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("never true: %s (%v)", condition, err)
		}
	}
}

// The built site shows its pictures and formulas, and finds pages, all without another host.
func TestSiteInABrowser(t *testing.T) {
	server := httptest.NewServer(http.FileServer(http.Dir(buildSite(t))))
	defer server.Close()
	b := headless.Open(t)
	visit := func(page string) {
		t.Helper()
		if err := chromedp.Do(b.Ctx, chromedp.Navigate(server.URL+page)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, page, scheme, shows string
		width                     int64
	}{
		{"start", "/", "light", `img[src$="report.png"]`, 1400},
		{"phone", "/", "dark", `img[src$="report.png"]`, 400},
		{"architecture", "/docs/architecture.html", "dark", `img[src$="service.svg"]`, 1400},
		{"formulas", "/docs/adaptive-policy.html", "light", "math mfrac", 1400},
	} {
		b.SetViewport(t, c.width, c.scheme)
		visit(c.page)
		waitFor(t, b, "document.querySelector('"+c.shows+"') && [...document.images].every(i => i.naturalWidth)")
		if report := b.MeasurePage(t, "site-"+c.name); report.Overflow > 0 || strings.Contains(report.Text, "$`") {
			t.Errorf("%s overflows by %d pixels, or shows the source of a formula", c.page, report.Overflow)
		}
	}

	visit("/")
	if err := chromedp.Do(b.Ctx, chromedp.SendKeys(".md-search__input", "resume")); err != nil {
		t.Fatal(err)
	}
	waitFor(t, b, `document.querySelector(".md-search-result__link")?.href.includes("h=resume")`)
	first, err := chromedp.Run(b.Ctx, chromedp.Evaluate[string](`document.querySelector(".md-search-result__link").pathname`))
	if err != nil || first != "/docs/resume.html" {
		t.Errorf("the first result for resume is %q: %v", first, err)
	}
	waitFor(t, b, `document.querySelector(".md-search__inner").offsetWidth > 600`)
	b.MeasurePage(t, "site-search")

	outside := slices.DeleteFunc(b.RequestedURLs(), func(url string) bool { return strings.HasPrefix(url, server.URL) })
	if len(outside) > 0 {
		t.Errorf("the site loads from other hosts: %s", outside)
	}
	if logged := b.ConsoleErrors(); len(logged) > 0 {
		t.Errorf("the browser logs %q", logged)
	}
}

// buildSite builds the site, which fails for a broken link, and returns its folder.
func buildSite(t *testing.T) string {
	t.Helper()
	const site = "../dist/site"
	build := exec.CommandContext(t.Context(), suite.Tool(t, "mkdocs/bin/mkdocs"), "build")
	build.Dir = ".."
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return site
}
