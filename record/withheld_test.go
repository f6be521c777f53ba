package record

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"
)

// The counts that a private run withholds are empty cells, also after a resume. A count of 0 that
// was measured stays.
func TestWithheldCountsAreEmptyCells(t *testing.T) {
	for privacy, withheld := range map[string][]string{
		"none": nil, "sample": {"samples", "steps"}, "client": {"samples", "steps", "bytes_up"},
	} {
		r, err := Create(t.TempDir(), []byte("privacy: {kind: "+privacy+"}\n"))
		for version := range uint64(2) {
			must(t, err)
			must(t, r.Version(VersionRow{Version: version}))
			must(t, r.Update(UpdateRow{Seq: version + 1}))
			must(t, r.Close())
			r, err = Reopen(r.Dir)
		}
		must(t, err)
		must(t, r.Close())
		for _, name := range []string{versionsFile, updatesFile} {
			rows, err := csv.NewReader(strings.NewReader(file(t, r, name))).ReadAll()
			must(t, err)
			for _, row := range rows[1:] {
				for i, column := range rows[0] {
					isText := column == "verdict" || column == "reason"
					if !isText && (row[i] == "") != slices.Contains(withheld, column) {
						t.Errorf("privacy.kind %s: %s has %q in the column %s", privacy, name, row[i], column)
					}
				}
			}
		}
		if l, err := Open(r.Dir); err != nil || len(l.Versions) != 2 || len(l.Updates) != 2 {
			t.Errorf("privacy.kind %s: the rows cannot be read back: %v", privacy, err)
		}
	}
}
