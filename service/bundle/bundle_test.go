package bundle

import (
	"archive/tar"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/config"
)

// tarOf returns a bundle with the given entries after its order.
func tarOf(t testing.TB, entries ...tar.Header) string {
	t.Helper()
	var text strings.Builder
	out := tar.NewWriter(&text)
	if err := writeTarEntry(out, LaunchOptionsFile, []byte(`{"name": "x"}`)); err != nil {
		t.Fatal(err)
	}
	for _, h := range entries {
		if err := out.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// No name in a bundle leads out of the run's folder, also not through a link of the same bundle.
func TestABundleStaysInItsFolder(t *testing.T) {
	dir := t.TempDir()
	for _, entries := range [][]tar.Header{
		{{Name: "../out"}},
		{{Name: filepath.Join(dir, "out")}},
		{{Name: "files/link", Typeflag: tar.TypeSymlink, Linkname: dir}, {Name: "files/link/out"}},
	} {
		to, err := os.MkdirTemp(dir, "")
		if err != nil {
			t.Fatal(err)
		}
		err = Unpack(strings.NewReader(tarOf(t, entries...)), to, UnpackLinks)
		if _, none := os.Stat(filepath.Join(dir, "out")); err == nil || none == nil {
			t.Errorf("%+v: %v, and a file outside: %v", entries, err, none == nil)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add([]byte(tarOf(f, tar.Header{Name: "files/a"}, tar.Header{Name: "files/b", Typeflag: tar.TypeSymlink, Linkname: "/x"})))
	f.Add([]byte(strings.Repeat("\x00", 1024)))
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		to := filepath.Join(dir, "to")
		if err := os.Mkdir(to, 0o700); err != nil {
			t.Fatal(err)
		}
		Unpack(strings.NewReader(string(b)), to, UnpackLinks) //nolint:errcheck // most are no bundles
		if entries, _ := os.ReadDir(dir); len(entries) != 1 {
			t.Errorf("files outside of the folder: %v", entries)
		}
	})
}

// A foreign bundle has no links, and nothing but the run's files.
func TestAForeignBundleHasOnlyFiles(t *testing.T) {
	for _, h := range []tar.Header{
		{Name: "files/key", Typeflag: tar.TypeSymlink, Linkname: "/key.pem"},
		{Name: "files/key", Typeflag: tar.TypeLink, Linkname: LaunchOptionsFile},
		{Name: "files/../state"},
	} {
		if err := Unpack(strings.NewReader(tarOf(t, h)), t.TempDir(), UnpackProgram); err == nil {
			t.Errorf("%+v is unpacked", h)
		}
	}
}

// A foreign config makes nobody read a file that is not shown to it.
func TestAForeignConfigIsConfined(t *testing.T) {
	dir := t.TempDir()
	for text, want := range map[string]string{
		"problem: {dataset: 'csv:files/a.csv'}":                        "",
		"problem: {dataset: 'csv:/srv/data/a.csv'}":                    "",
		"problem: {dataset: 'csv:/srv/data/../a.csv'}":                 "/srv/a.csv is outside both",
		"problem: {dataset: 'csv:/srv/data/a.csv, csv:/srv/database'}": "/srv/database is outside both",
		"problem: {start: ../keys/nats.seed}":                          "problem.start: ",
		"problem: {kind: program, command: [x], folder: /}":            "problem.folder: ",
		"clients: {file: /etc/passwd}":                                 "refers to another file",
		"aggregate: {kind: program, command: [x]}":                     "servers do not run user programs",
	} {
		write(t, filepath.Join(dir, "config.yaml"), text)
		cfg, err := LoadConfig(dir)
		if err == nil {
			err = CheckPathsConfined(cfg, filepath.Join(dir, FilesFolder), "/srv/data")
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestALinkMustLeadToADataFolder(t *testing.T) {
	dir, data, disk := t.TempDir(), t.TempDir(), t.TempDir()
	write(t, filepath.Join(disk, "a.csv"), "")
	if err := os.Symlink(disk, filepath.Join(data, "large")); err != nil {
		t.Skip(err)
	}
	write(t, filepath.Join(dir, "config.yaml"), "problem: {dataset: 'csv:"+data+"/large/a.csv'}")
	cfg, err := LoadConfig(dir)
	if err != nil {
		t.Fatal(err)
	}
	err = CheckPathsConfined(cfg, data)
	text := fmt.Sprint(err)
	if !strings.Contains(text, "is a link") || !strings.Contains(text, "datasets in site.yaml") || strings.Contains(text, disk) {
		t.Errorf("the message must name the link and the next step, and not the target: %v", err)
	}
	if err := CheckPathsConfined(cfg, data, disk); err != nil {
		t.Error(err)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
}

// What is too large is refused with the names of the largest files, before anything is sent.
func TestLargeBundles(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "train.py"), "print()")
	large := filepath.Join(dir, "weights.bin")
	write(t, large, "")
	if err := os.Truncate(large, 101e6); err != nil { // takes no space
		t.Fatal(err)
	}
	cfg, err := config.New("problem.kind=program", "problem.command=[python, train.py]", "problem.folder="+dir, "stop.versions=1")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "run.yaml")
	b, err := PackForLaunch(file, cfg, Selection{IsExcluded: func(path string) bool { return path == large }})
	if got := b.ListPaths(); err != nil || len(got) != 1 {
		t.Errorf("without the large file: %q, %v", got, err)
	}
	_, err = Pack(file, cfg)
	if err == nil || !strings.Contains(err.Error(), "The largest are weights.bin (101 MB), train.py (7 B). List files in .gitignore") {
		t.Error(err)
	}
	write(t, filepath.Join(dir, ".gitignore"), "*.bin\n")
	linked := filepath.Join(t.TempDir(), "linked")
	if err := os.Symlink(dir, linked); err != nil {
		t.Fatal(err)
	}
	for _, top := range []string{dir, linked} {
		files, err := selectFiles(top, []string{"."})
		if err != nil || len(files) != 3 || files[1].Link || !files[2].Link {
			t.Errorf("%+v, %v", files, err)
		}
	}
}
