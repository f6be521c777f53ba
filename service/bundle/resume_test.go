package bundle

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"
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
