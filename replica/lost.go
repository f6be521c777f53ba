package replica

import (
	"strings"

	"weir/ledger"
	"weir/record"
)

// maxLostRounds bounds the list in a summary, which has the newest ones.
const maxLostRounds = 1000

// LostRounds lists the assigned rounds that ended without an update, and so have no row in updates.csv.
type LostRounds []record.LostRound

func (all *LostRounds) add(client uint32, seq uint64, now int64, reason string) {
	if len(*all) == maxLostRounds {
		*all = (*all)[1:]
	}
	*all = append(*all, record.LostRound{Client: int(client), Seq: seq, Ended: toSeconds(now), Reason: reason})
}

// recordLeave adds the round that a command is about to make void.
func (all *LostRounds) recordLeave(c *ledger.Command, l *ledger.Ledger) {
	if c.Kind != ledger.Leave || l.Stopped() != "" {
		return
	}
	reason := "absent"
	if strings.HasPrefix(c.Why, ledger.LeftExcluded) {
		reason = "excluded"
	} else if isExhaustion(c.Why) {
		reason = "finished"
	}
	if round := l.Standing(c.Client); round.Awaited {
		all.add(c.Client, round.Seq, c.Time, reason)
	}
}
