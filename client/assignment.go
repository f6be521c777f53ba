package client

import "weir/problem"

// Assignments keeps what the ledger has said about the work of a client's two newest rounds, oldest
// first.
type Assignments [2]Assignment

// Assignment holds the fields of a protocol.Note that size a round.
type Assignment struct {
	Seq    uint64
	Steps  int
	Budget problem.BudgetPosition

	EarlySteps, Overlap int
}

func (a *Assignments) add(next Assignment) { a[0], a[1] = a[1], next }

// FindAssignment returns the assignment for round seq. A pipelined round may begin before it is
// assigned. It therefore always continues the round before, so that the timing of messages decides nothing.
func (c *Client[T]) FindAssignment(seq uint64) Assignment {
	a := c.Assignments[1]
	if earlier := c.Assignments[0]; c.Pipeline > 0 && earlier.Seq > 0 && earlier.Seq == seq-1 {
		a = earlier
	}
	if seq > a.Seq {
		a.Budget.Spent += (seq - a.Seq) * a.Budget.Span
	}
	a.Seq = seq
	return a
}
