package replica

import "fmt"

// unusedRoundsWarning names the clients that have used all rounds of a run with record-level privacy,
// although some of those rounds are not in the model. It returns "" if there are none.
func (r *Run[T]) unusedRoundsWarning(committed []uint64) string {
	s, isSample := r.config.Privacy.Sample()
	if !isSample {
		return ""
	}
	var short []uint32
	lost := uint64(0)
	for i, n := range committed {
		// The ledger assigns the round after the last paid one before it learns that the client has left.
		if rounds := uint64(s.Rounds); r.Ledger.Standing(uint32(i)).Seq > rounds && n < rounds {
			short, lost = append(short, uint32(i)), lost+rounds-n
		}
	}
	if short == nil {
		return ""
	}
	return fmt.Sprintf("%s ran out of privacy budget early: %d of the paid rounds failed, were interrupted or were not aggregated",
		listClients(short), lost)
}
