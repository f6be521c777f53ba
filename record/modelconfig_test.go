package record

import (
	"os"
	"path/filepath"
	"testing"
)

// A Hugging Face model's config follows the model from a node's folder, and replaces no file.
func TestModelConfigFollowsTheModel(t *testing.T) {
	const config, own = `{"model_type": "gpt2"}`, "the user's file"
	for _, c := range []struct{ config, before, want string }{{config, "", config + "\n"}, {config, own, own}, {"", "", ""}} {
		node, run := t.TempDir(), t.TempDir()
		path := filepath.Join(run, modelConfigFile)
		r, err := Create(node, []byte("name: x\n"))
		if err == nil {
			err = r.Finish(Summary{}, Model{X32: []float32{1, 2}, HFConfig: c.config})
		}
		if err == nil && c.before != "" {
			err = os.WriteFile(path, []byte(c.before), 0o666)
		}
		if err == nil {
			err = Move(node, run)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); string(got) != c.want || os.IsNotExist(err) != (c.want == "") {
			t.Errorf("config.json is %q (%v), want %q", got, err, c.want)
		}
	}
}
