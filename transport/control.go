package transport

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"weir/config"
	"weir/keys"
	"weir/protocol"
)

// SendControl sends an operator's command to the cluster's leader, and returns once it was
// executed.
func SendControl(ctx context.Context, cluster config.Cluster, operator *keys.Folder, command protocol.Control) error {
	conn, err := Dial(ctx, DialConfig{Cluster: cluster, Name: "operator", Keys: operator, Log: zap.NewNop()})
	if err != nil {
		return err
	}
	defer conn.Close()
	subjects := NewSubjects(cluster.Run).WithSender("operator")
	var answer []byte
	// Retry: a new server may get heartbeats before it can reach the leader, and leaders change.
	for err = ErrNoResponders; errors.Is(err, ErrNoResponders); {
		var leader protocol.Beat
		if leader, err = subjects.AwaitHeartbeat(ctx, conn); err != nil {
			return errors.New("the run has no leader: check with weir status that a majority of its nodes is up")
		}
		answer, err = conn.Request(ctx, subjects.WithRun(leader.Run).Control(), protocol.Encode(command))
	}
	if err != nil {
		return err
	}
	var reply protocol.Reply
	if err := protocol.Decode(answer, &reply); err != nil {
		return err
	}
	if reply.IsClientUnknown {
		return protocol.UnknownClientError(reply.Error)
	}
	if reply.Error != "" {
		return errors.New(reply.Error)
	}
	return nil
}
