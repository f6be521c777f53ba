package cli

import (
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/schollz/progressbar/v3"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/internal/words"
	"weir/problem/learn/dataset"
)

// dataFlag is the --data flag of every command that reads data sets.
type dataFlag struct {
	Data string `env:"WEIR_DATA" default:"data" placeholder:"DIR" help:"Folder of the data sets (default: data)."`
}

// formatDataFlag returns the --data flag for a suggested follow-up command, or "" if none is
// needed.
func (d dataFlag) formatDataFlag() string {
	if d.Data == "" || d.Data == "data" || d.Data == os.Getenv("WEIR_DATA") {
		return ""
	}
	return " --data " + display.ShellQuote(d.Data)
}

type dataCmd struct {
	List  dataListCmd  `cmd:"" help:"List the known data sets, and whether they are downloaded."`
	Get   dataGetCmd   `cmd:"" help:"Download a data set and verify its checksum."`
	Show  dataShowCmd  `cmd:"" help:"Show what weir reads from a file, before a run."`
	Split dataSplitCmd `cmd:"" help:"Partition labelled samples among clients (IID or non-IID)."`
}

type dataListCmd struct {
	dataFlag
	Verify bool `help:"Verify the files' checksums."`
}

func (dataListCmd) Help() string {
	return `Example:
  weir data list --data datasets --verify`
}

// Run prints a line for each known data set, and a line for each supported file format.
func (c *dataListCmd) Run(term console.Terminal) error {
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tSIZE\tHERE\tLICENCE\tCONTENT")
	var damaged error
	for _, d := range dataSets {
		state, err := d.downloadState(c.Data, c.Verify)
		damaged = errors.Join(damaged, err)
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", d.name, words.Bytes(d.totalBytes()), state, d.licence, d.description)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(term.Out, "folder: %s (change it with --data or WEIR_DATA); get one with: weir data get NAME\n\n", c.Data)
	fmt.Fprintln(table, "YOUR OWN\tCONTENT")
	for _, format := range dataset.Formats.Members {
		fmt.Fprintf(table, "%s:PATH\t%s\n", format.Name, format.Doc)
	}
	return errors.Join(damaged, table.Flush())
}

// downloadState returns whether the data set is in dir. With verify it also checks the checksums.
func (d dataSet) downloadState(dir string, verify bool) (string, error) {
	var damaged error
	for _, f := range d.files {
		path, err := f.findPathInFolder(filepath.Join(dir, d.name))
		if err != nil {
			return "no", nil
		}
		if verify {
			damaged = errors.Join(damaged, f.verifyFile(path))
		}
	}
	switch {
	case damaged != nil:
		return "damaged", damaged
	case verify:
		return "intact", nil
	}
	return "yes", nil
}

// totalBytes returns the total size of the uncompressed files.
func (d dataSet) totalBytes() uint64 {
	var total int64
	for _, f := range d.files {
		total += f.sizeBytes
	}
	return uint64(total)
}

// findPathInFolder returns the path of the file in dir, uncompressed or compressed.
func (f dataFile) findPathInFolder(dir string) (string, error) {
	path := filepath.Join(dir, f.name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	_, err := os.Stat(path + ".gz")
	return path + ".gz", err
}

// verifyFile compares the file at path with its published checksum.
func (f dataFile) verifyFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // nothing was written
	if err := f.verifyContent(file, strings.HasSuffix(path, ".gz")); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// verifyContent reads a file's content, which may be compressed, and compares its size and checksum
// with the published ones.
func (f dataFile) verifyContent(r io.Reader, compressed bool) error {
	if compressed {
		unzipped, err := gzip.NewReader(r)
		if err != nil {
			return err
		}
		r = unzipped
	}
	sum := sha256.New()
	n, err := io.Copy(sum, io.LimitReader(r, f.sizeBytes+1))
	if err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); n != f.sizeBytes || got != f.sha256 {
		return fmt.Errorf("is not the published file: sha256 %s, want %s", got, f.sha256)
	}
	return nil
}

type dataGetCmd struct {
	Name string `arg:"" name:"dataset" help:"Name of the data set, from weir data list."`
	dataFlag
	Quiet bool `short:"q" help:"Show no progress."`
}

func (dataGetCmd) Help() string {
	return `Files that are already present and have the right checksum are not downloaded again.

Example:
  weir data get fashion-mnist`
}

// Run downloads the files of a data set that are missing or damaged.
func (c *dataGetCmd) Run(ctx context.Context, term console.Terminal) error {
	set, err := findDataSet(c.Name)
	if err != nil {
		return err
	}
	dir := filepath.Join(c.Data, set.name)
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	shown := term.Err
	if c.Quiet {
		shown = io.Discard
	}
	for _, f := range set.files {
		if path, err := f.findPathInFolder(dir); err == nil && f.verifyFile(path) == nil {
			fmt.Fprintf(shown, "%s is already downloaded and verified\n", path)
			continue
		}
		if err := f.download(ctx, dir, shown); err != nil {
			return fmt.Errorf("%s: %w\n  without a network: bring that file by other means and put it, compressed or not, into %s", f.url,
				err, dir)
		}
	}
	return nil
}

func findDataSet(name string) (dataSet, error) {
	var names []string
	for _, d := range dataSets {
		if d.name == name {
			return d, nil
		}
		names = append(names, d.name)
	}
	return dataSet{}, console.Usagef("no data set called %q: weir knows %s", name, strings.Join(names, ", "))
}

// download fetches the file into dir atomically: the file appears only after it is verified.
func (f dataFile) download(ctx context.Context, dir string, shown io.Writer) error {
	response, err := httpGet(ctx, f.url)
	if err != nil {
		return err
	}
	defer response.Body.Close() //nolint:errcheck // nothing was written
	path := filepath.Join(dir, filepath.Base(f.url))
	part, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(part.Name()) //nolint:errcheck // gone once renamed
	bar := newDownloadBar(shown, filepath.Base(path), response.ContentLength)
	limited := io.LimitReader(response.Body, f.sizeBytes+1<<20) // compressed files are smaller than their content
	if _, err := io.Copy(io.MultiWriter(part, bar), limited); err != nil {
		return errors.Join(err, part.Close())
	}
	if _, err := part.Seek(0, io.SeekStart); err != nil {
		return errors.Join(err, part.Close())
	}
	err = f.verifyContent(part, strings.HasSuffix(path, ".gz"))
	if err := errors.Join(err, part.Chmod(0o644), part.Sync(), part.Close()); err != nil {
		return err
	}
	return os.Rename(part.Name(), path)
}

// newDownloadBar shows the progress of the download of a file of size bytes; size is -1 if the
// server does not report it.
func newDownloadBar(out io.Writer, name string, size int64) io.Writer {
	if !display.IsTerminal(out) {
		fmt.Fprintf(out, "downloading %s\n", name)
		return io.Discard
	}
	return progressbar.NewOptions64(size, progressbar.OptionSetWriter(out), progressbar.OptionSetDescription(name),
		progressbar.OptionShowBytes(true), progressbar.OptionThrottle(100*time.Millisecond),
		progressbar.OptionOnCompletion(func() { fmt.Fprintln(out) }))
}

func httpGet(ctx context.Context, url string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: 20 * time.Second, ResponseHeaderTimeout: 30 * time.Second,
		DisableCompression: true, // the checksum applies to the bytes as published
	}}
	response, err := client.Do(request)
	if err != nil {
		return nil, errors.Unwrap(err) // drops the method and the URL, which the caller reports
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(errors.New("the server answered "+response.Status), response.Body.Close())
	}
	return response, nil
}
