package agent

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
)

// A review covers a program and the key that signed it. The agent records it right after unpacking
// a bundle, before anything has run that could modify the files.
const (
	reviewJSONFile    = "offer.json" // in a run's folder: the Review as JSON
	pendingReviewFile = ".review"    // in a run's folder: a marker that exists while the review is pending
	approvalsFolder   = "allowed"    // in the site's folder: a copy of each approved review
)

// Review describes the code that a site is asked to run, for a person to approve.
type Review struct {
	ID     string      `json:"id"` // hash of Key and Code
	Run    uint64      `json:"run"`
	Name   string      `json:"name"`
	By     string      `json:"by"`
	Key    string      `json:"key"`
	Bundle string      `json:"bundle"`
	Code   bundle.Code `json:"code"`
	Place  int         `json:"place,omitzero"` // the site's slot for the run, from 1; 0 until it has one

	Started int64 `json:"started,omitzero"` // when the run's worker first started here, in Unix milliseconds
}

func (r *Review) computeID() error {
	text, err := json.Marshal([]any{r.Key, r.Code})
	sum := sha256.Sum256(text)
	r.ID = hex.EncodeToString(sum[:10])
	return err
}

func (r *Review) write(path string) error {
	text, err := json.MarshalIndent(r)
	if err != nil {
		return err
	}
	return cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), atomicfile.WriteBytes(path, text))
}

func readReview(dir string, run uint64) (r Review, err error) {
	text, err := os.ReadFile(filepath.Join(keeper.RunFolder(dir, run), reviewJSONFile))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

// FilesFolder returns the folder that holds the files to review, for a person to read.
func (r *Review) FilesFolder(dir string) string {
	return filepath.Join(keeper.RunFolder(dir, r.Run), member.BundleFolder, bundle.FilesFolder)
}

func (r *Review) approvalPath(dir string) string {
	return filepath.Join(dir, approvalsFolder, r.ID+".json")
}

func (r *Review) isApproved(dir string) bool {
	_, err := os.Stat(r.approvalPath(dir))
	return err == nil
}

// PendingReviews lists the reviews that runs are waiting for at the site in dir, oldest first.
func PendingReviews(dir string) (all []Review, err error) {
	for _, run := range slices.Sorted(slices.Values(keeper.RunsWithFile(dir, pendingReviewFile))) {
		r, err := readReview(dir, run)
		if err != nil && !errors.Is(err, os.ErrNotExist) { // the file is missing if the run was just stopped
			return nil, err
		}
		if err == nil && !r.isApproved(dir) && !slices.ContainsFunc(all, func(o Review) bool { return o.ID == r.ID }) {
			all = append(all, r)
		}
	}
	return all, nil
}

// ApproveReview approves a pending review. Removing the returned file withdraws the approval.
func ApproveReview(dir, id string) (string, error) {
	all, err := PendingReviews(dir)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(all, func(r Review) bool { return r.ID == id })
	if i < 0 {
		return "", fmt.Errorf("no pending review has the ID %s; run weir allow without arguments to list pending reviews", id)
	}
	entry := all[i].newAuditEntry("allowed")
	if err := all[i].archive(dir, &entry); err != nil {
		return "", err
	}
	return all[i].approvalPath(dir), all[i].write(all[i].approvalPath(dir))
}
