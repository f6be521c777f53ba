package bundle

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"weir/config"
)

func TestOnlyTheModelOfAResumedRunEscapesTheReview(t *testing.T) {
	const header = `{"w":{"dtype":"F32","shape":[1],"data_offsets":[0,4]}}`
	model := string(binary.LittleEndian.AppendUint64(nil, uint64(len(header)))) + header + "\x00\x00\x00\x00"
	for _, c := range []struct {
		name, content, start string
		reviewed             bool
	}{
		{ResumeModelPath, model, ResumeModelPath, false},
		{ResumeModelPath, "import os", ResumeModelPath, true},
		{ResumeModelPath, model, "other.safetensors", true},
		{"numpy.py", model, "numpy.py", true},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, FilesFolder, c.name)
		text := "problem: {kind: program, command: [t], folder: files, start: files/" + c.start + "}"
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(c.content), 0o600),
			os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		cfg, err := LoadConfig(dir)
		if err != nil {
			t.Fatal(err)
		}
		if code, err := ListCode(&cfg, dir); err != nil || (len(code.Files) == 1) != c.reviewed {
			t.Errorf("%s as the start %s: the review lists %v: %v", c.name, c.start, code.Files, err)
		}
	}
}

func TestAResumedRunCanGetCorrectedFiles(t *testing.T) {
	old, project, unpacked := t.TempDir(), t.TempDir(), t.TempDir()
	for path, text := range map[string]string{
		old + "/config.yaml":    "{seed: 7, problem: {kind: program, command: [python, train.py], folder: files}}",
		old + "/files/train.py": "typo", old + "/files/gone.py": "", old + "/model": "trained",
		project + "/train.py": "corrected", project + "/new.py": "new",
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(old+"/config.yaml", []string{"problem.start=" + old + "/model"})
	if err != nil {
		t.Fatal(err)
	}
	b, err := ReplaceFiles(old, project, cfg, old+"/model")
	var archive bytes.Buffer
	if err = errors.Join(err, b.Write(&archive), Unpack(&archive, unpacked, UnpackProgram)); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"train.py": "corrected", "new.py": "new", ResumeModelPath: "trained"} {
		if got, _ := os.ReadFile(filepath.Join(unpacked, FilesFolder, name)); string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
	if cfg, err = LoadConfig(unpacked); err != nil || cfg.Seed != 7 || !IsResumed(&cfg, unpacked) || len(b.Files) != 3 {
		t.Errorf("the run has the seed %d, starts from %s, and has the files %v: %v", cfg.Seed, cfg.Problem.Start, b.Files, err)
	}
}
