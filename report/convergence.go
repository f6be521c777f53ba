package report

import (
	"fmt"

	"weir/problem/certificate"
	"weir/problem/waterfill"
	"weir/record"
	"weir/report/chart"
)

// DescribeNonConvergence describes a game that had not converged when its run ended, and suggests a
// next step. Both results are empty if the game converged, or if the problem has no convergence
// metric.
func DescribeNonConvergence(l *record.Loaded) (fact, next string) {
	if fact, next = explainNonConvergence(l); fact != "" {
		fact = unsettledPrefix + fact
	}
	return fact, next
}

const unsettledPrefix = "has not come to rest: "

// explainNonConvergence is DescribeNonConvergence without that prefix.
func explainNonConvergence(l *record.Loaded) (fact, next string) {
	if !l.Summary.Unsettled() {
		return "", ""
	}
	fact = describeResidual(&l.Summary)
	if users := l.Summary.DepartedClients; len(users) > 0 {
		return fact + fmt.Sprintf("; user %d takes no part, but its last powers stay in the game and in the residual", users[0]),
			"start that user's worker, or leave the user out of problem.file"
	}
	file, noise := l.Setting("problem.file"), l.Setting("problem.noise")
	g, err := waterfill.Read(file)
	if err != nil {
		return fact, "" // the game's file has been moved or deleted
	}
	c, err := certificate.Compute(g.Lipschitz())
	switch {
	case err != nil:
		return fact, ""
	case !c.Certified && noise != "":
		return fact + fmt.Sprintf("; measurements are wrong by problem.noise %s, or the game may cycle: rho %s is not below 1", noise,
				chart.Number(c.Rho)),
			"weir waterfill " + file + " --noise " + noise
	case !c.Certified:
		return fact + fmt.Sprintf("; not certified: rho %s is not below 1, so the game may cycle, or have several equilibria",
				chart.Number(c.Rho)),
			"weir waterfill " + file
	case noise != "":
		return fact + "; convergence is certified, but problem.noise perturbs the measurements", "set stop.target to an attainable residual"
	}
	return fact + fmt.Sprintf("; certified: rho %s is below 1, so the game will converge", chart.Number(c.Rho)),
		"a longer run: raise stop.versions or stop.time"
}

// describeFinalResidual describes how far from convergence a run ended.
func describeFinalResidual(s *record.Summary) string { return unsettledPrefix + describeResidual(s) }

func describeResidual(s *record.Summary) string {
	proof := s.Proof()
	return fmt.Sprintf("%s %s at the end", metricLabel(proof), chart.Number(s.Metrics[proof].Final))
}
