// Package report generates HTML pages and charts from run folders. Write renders one run, or a
// comparison of several; Compare returns the same results as values. LivePage is the page of a run
// in progress, and GameReport is the page of a water-filling game that was solved without a run.
package report
