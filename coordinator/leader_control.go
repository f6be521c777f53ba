package coordinator

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/internal/ending"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
)

// controlHandler returns the message handler for operator commands.
func (l *leader[T]) controlHandler(ctx context.Context) func(transport.Message) {
	return func(m transport.Message) {
		var c protocol.Control
		err := protocol.Decode(m.Data, &c)
		if err == nil {
			err = l.executeControl(ctx, c)
		}
		var reply protocol.Reply
		switch {
		case errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrNotLeader):
			reply.Error = "the leader changed, so the command may or may not have taken effect: check weir status, and retry if needed"
		case err != nil:
			reply.Error, reply.IsClientUnknown = err.Error(), errors.As(err, new(protocol.UnknownClientError))
		}
		if m.Reply != "" {
			l.n.publish(m.Reply, protocol.Encode(reply))
		}
	}
}

// executeControl executes an operator's command.
func (l *leader[T]) executeControl(ctx context.Context, c protocol.Control) error {
	switch {
	case c.Name != l.n.cfg.Run.Name:
		return fmt.Errorf("the cluster runs %q, this config is %q (by default the name of the config's file)", l.n.cfg.Run.Name, c.Name)
	case c.Stop != "":
		l.n.log.Info("operator requested a stop", zap.String("why", c.Stop))
		l.runOnLoop(ctx, func() {
			stop := ledger.Command{Kind: ledger.Stop, Time: l.nextTimestamp(), Why: ending.QuoteOperator(c.Stop)}
			if err := l.proposeCommand(ctx, stop); err != nil {
				l.endTerm(err)
			}
		})
		return nil
	case c.Add != "":
		l.n.log.Info("operator requested adding a node", zap.String("added", c.Add))
		return l.n.quorum.Invite(ctx, c.Add)
	case c.Remove == l.n.cfg.Node:
		return errors.New("cannot remove the current leader: stop it, and remove it once another node is leader")
	case c.Remove != "":
		l.n.log.Info("operator requested removing a node", zap.String("removed", c.Remove))
		return l.n.quorum.Remove(ctx, c.Remove)
	case c.Lead != "":
		l.n.log.Info("operator requested another leader", zap.String("successor", c.Lead))
		return l.n.quorum.TransferLeadershipTo(c.Lead) // outlasts this term
	case c.Retire != nil:
		return l.retireClient(ctx, *c.Retire)
	}
	return errors.New("unknown operator command: expected stop, add a node, remove a node, move the leadership or retire a client")
}

// retireClient removes a client's share from the run. With secure aggregation, its whole group goes.
func (l *leader[T]) retireClient(ctx context.Context, client uint32) error {
	result := make(chan error, 1)
	l.runOnLoop(ctx, func() { result <- l.proposeRetirement(ctx, client) })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l *leader[T]) proposeRetirement(ctx context.Context, client uint32) error {
	var isKnown, isPresent bool
	var contributor uint32
	l.withLockedState(func(s *replica.State[T]) {
		contributor = s.FindContributor(client)
		isKnown, isPresent = s.Ledger.Known(client), s.Ledger.Standing(contributor).Present
	})
	switch {
	case !isKnown:
		return protocol.UnknownClientError(fmt.Sprintf("the run has no client %d", client))
	case isPresent && !l.attendance.isAway(client):
		return fmt.Errorf("cannot retire client %d while it is active: stop its worker first, and wait %v",
			client, l.sessions.leaseDuration())
	}
	l.n.log.Info("operator requested retiring a client", zap.Uint32("client", client))
	now := l.nextTimestamp()
	if isPresent {
		if err := l.proposeOrEndTerm(ctx, replica.Command{Kind: ledger.Leave, Time: now, Client: contributor}); err != nil {
			return err
		}
	}
	return l.proposeOrEndTerm(ctx, replica.Command{Kind: ledger.Retire, Time: now, Client: contributor})
}
