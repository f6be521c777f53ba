package main

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestSystemTarExtractsTheArchive(t *testing.T) {
	if _, err := exec.LookPath("tar"); err != nil {
		t.Skip(err)
	}
	from, to := t.TempDir(), t.TempDir()
	files := map[string][]byte{"summary.json": []byte("{}"), "models/best.safetensors": bytes.Repeat([]byte{7}, 1000)}
	for name, content := range files {
		path := filepath.Join(from, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	var archive bytes.Buffer
	if err := writeArchive(&archive, from); err != nil {
		t.Fatal(err)
	}
	extract := exec.Command("tar", "xf", "-", "-C", to)
	extract.Stdin = &archive
	if out, err := extract.CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("%v: %s", err, out)
	}
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(to, from, name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s has %d bytes, want %d: %v", name, len(got), len(want), err)
		}
	}
	if err := writeArchive(&archive, filepath.Join(from, "missing")); err == nil {
		t.Error("a missing path is no error")
	}
}
