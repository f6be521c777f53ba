package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"weir/internal/mask"
	"weir/keys"
	"weir/service"
	"weir/service/member"
	"weir/worker"
)

// A site's administrator pins its group for secure aggregation in site.yaml. Neither a submitter nor
// a server has a say in it: two runs whose groups differ by one site would expose that site's update.

// GroupEvent is the AuditEntry.Event for a change of the site's group.
const GroupEvent = "group"

// listGroupKeys returns the sorted key fingerprints of the pinned group.
func (s *SiteConfig) listGroupKeys() (fingerprints []string) {
	for _, who := range s.Group {
		_, key, _ := strings.Cut(who, ":")
		fingerprints = append(fingerprints, key)
	}
	slices.Sort(fingerprints)
	return fingerprints
}

// checkGroup validates the key group.
func (s *SiteConfig) checkGroup() error {
	switch n := len(s.Group); {
	case n == 0:
		return nil
	case slices.ContainsFunc(s.Group, func(who string) bool { return !submitterPattern.MatchString(who) }):
		return errors.New("must list each site as NAME:KEY, as weir join prints it at that site")
	case n < mask.MinMembers || n > mask.MaxMembers || len(slices.Compact(s.listGroupKeys())) != n:
		return fmt.Errorf("must list %d to %d different sites, including this one", mask.MinMembers, mask.MaxMembers)
	case s.Data != "own":
		return errors.New("needs data: own, because a member of a group is one client")
	}
	return nil
}

// workerGroup returns the worker's policy for secure aggregation, or nil if the site has no group.
func (s *SiteConfig) workerGroup(r *service.Run) *worker.SiteGroup {
	if len(s.Group) == 0 {
		return nil
	}
	return &worker.SiteGroup{Members: s.listGroupKeys(), Bundle: r.Bundle, Signer: member.KeysFolder + "/" + keys.MaskSignerFile}
}

// checkGroupRun returns an error if the site's group, or its lack of one, rules a run out.
func (a *agent) checkGroupRun(r *service.Run, o *siteRunState) error {
	g := a.site.workerGroup(r)
	if err := g.CheckRun(&o.cfg); err != nil || g == nil {
		return err
	}
	if own := keys.Fingerprint(a.Link.Key.Leaf); !slices.Contains(g.Members, own) {
		return fmt.Errorf("group in site.yaml lacks this site, %s:%s", a.siteName, own)
	}
	return nil
}

// addMaskSigner adds the key with which a run's worker signs its offers to the worker's files.
func (a *agent) addMaskSigner(g *worker.SiteGroup, files map[string][]byte) {
	if g == nil {
		return
	}
	var err error
	if files[g.Signer], err = a.Link.Key.DeriveMaskSigner(g.Bundle); err != nil {
		a.Log.Error("the run's worker will not start", zap.Error(err))
	}
}

// auditGroupChange records the group of a new site.yaml in the audit log, unless that is the group
// which the log has last. It warns if the site had another group before.
func (a *agent) auditGroupChange(site *SiteConfig) error {
	entries, _, err := ReadAuditLog(a.Dir)
	if err != nil && len(site.Group) == 0 {
		return nil // a site without a group does not depend on its log here
	}
	var last SiteConfig
	for _, e := range entries {
		if e.Event == GroupEvent {
			last.Group = e.Group
		}
	}
	if slices.Equal(last.listGroupKeys(), site.listGroupKeys()) {
		return nil
	}
	if len(last.Group) > 0 {
		a.Log.Warn("this site's group has changed; runs of overlapping groups on the same data can expose the sites in which they differ",
			zap.Strings("before", last.Group), zap.Strings("now", site.Group))
	}
	err = errors.Join(err, os.MkdirAll(filepath.Dir(filepath.Join(a.Dir, auditLogFile)), 0o700))
	if err == nil {
		err = appendAuditEntry(a.Dir, &AuditEntry{Time: time.Now().UTC().Truncate(time.Second), Event: GroupEvent, Group: site.Group})
	}
	if err != nil {
		return fmt.Errorf("recording the group in the site's audit log: %w", err)
	}
	return nil
}
