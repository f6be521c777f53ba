package cli

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"weir/problem/learn/dataset"
)

func TestDataSetsLieWhereRunsLookForThem(t *testing.T) {
	for _, d := range dataSets {
		_, err := dataset.Open(d.name, dataset.Options{Folder: "nowhere", Context: 8})
		if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: got %v, want that its files are not there", d.name, err)
			continue
		}
		if want := "nowhere/" + d.name + "/" + d.files[0].name; !strings.Contains(err.Error(), want) {
			t.Errorf("%s: a run looks for %v, weir data puts %s there", d.name, err, want)
		}
	}
}

// Addresses and checksums are what others have published: a change of the code around them must not
// reach them. Whoever changes one on purpose tries weir data get first, and then puts the new
// digest here.
func TestPublishedAddresses(t *testing.T) {
	var table strings.Builder
	for _, d := range dataSets {
		for _, f := range d.files {
			fmt.Fprintf(&table, "%s/%s %s %d %s\n", d.name, f.name, f.url, f.sizeBytes, f.sha256)
		}
	}
	const want = "4d846d43e46120821f995a643de4fa0a3f549d92c2878b4a6d3768943c28c064"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(table.String()))); got != want {
		t.Errorf("digest %s, want %s, of this table:\n%s", got, want, &table)
	}
}
