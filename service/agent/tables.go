package agent

import (
	"errors"
	"fmt"

	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/service"
)

// limitsColumns reports whether the site has limits that only the reader of own: knows.
func (l *EgressLimits) limitsColumns() bool { return l.Person != "" || len(l.Columns) > 0 }

// checkTableAccess returns an error if a built-in model would read the site's files past the site's
// egress limits. Only the reader of own: applies them: the others take a file for data that all
// machines share, and publish its labels, categories and means. The run's own files are in filesFolder.
func (a *agent) checkTableAccess(o *siteRunState, filesFolder string) error {
	// A run that has started here has described its data already.
	hasMinimum := a.site.Data == "own" && a.site.Leaves.Samples > 0 && o.Started == 0
	reads, readsFiles := o.cfg.Problem.Config.(problem.Reads)
	if !readsFiles || !hasMinimum && !a.site.Leaves.limitsColumns() {
		return nil
	}
	for _, path := range reads.Files() {
		if dataset.CheckWithin([]string{filesFolder}, path) != nil {
			return fmt.Errorf("this site limits what leaves its data (leaves in site.yaml), so a built-in model may read %s only as a table "+
				"at each site: set problem.dataset: own:FILE", path)
		}
	}
	return nil
}

// checkBuildKnowsLimits returns an error if a run would start with an earlier build, whose worker may
// ignore leaves.columns and leaves.person.
func (a *agent) checkBuildKnowsLimits(r *service.Run, o *siteRunState) error {
	if !a.site.Leaves.limitsColumns() || !o.cfg.HasOwnTables() || o.Started > 0 || r.Build == "" || r.Build == a.supervisor.Builds[0] {
		return nil
	}
	return errors.New("leaves.columns and leaves.person need this site's newest build: upgrade the servers and the other sites")
}

// checkEvaluation returns an error if a private run would publish metrics without the consent of a
// site with its own data. weir cannot tell public test data from the site's.
func (a *agent) checkEvaluation(o *siteRunState) error {
	p := o.cfg.Privacy
	if !p.Enabled() || !p.AllowsEvaluation() || a.site.Data != "own" || a.site.Leaves.Evaluations || o.Started > 0 {
		return nil
	}
	return errors.New("privacy.test: public would send metrics without noise, which this site does not allow (leaves.evaluations)")
}
