package launch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/json"
)

// The functions of this file talk to a run's nodes, from a machine of the cluster.

const (
	// StatusTimeout limits one query of the nodes.
	StatusTimeout = 15 * time.Second
	dialTimeout   = 3 * time.Second
	// unreachablePrefix begins the output of a failed check. The weir of an earlier release fails
	// without it, since it has no such step.
	unreachablePrefix = "reaches no node: "
)

// BuildControlArgs returns the arguments of a subcommand of weir nodes, such as stop.
func BuildControlArgs(configPath, clusterPath, keysDir string, command ...string) []string {
	access := "--keys=" + keysDir
	if keysDir == "" {
		access = "--insecure"
	}
	return slices.Concat([]string{"nodes"}, command, []string{"--config=" + configPath, "--cluster=" + clusterPath, access})
}

// QueryStatus runs weir status through run, and returns nil if no node answers.
func QueryStatus(
	ctx context.Context, nodes []config.Node, keysDir string, run func(context.Context, io.Writer, ...string) error,
) *web.Status {
	ctx, cancel := context.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	args, scheme := []string{"status", "--json"}, "http"
	if keysDir != "" {
		args, scheme = append(args, "--keys="+keysDir), "https"
	}
	for _, n := range nodes {
		args = append(args, "--at="+scheme+"://"+n.HTTPAddr())
	}
	var out bytes.Buffer
	var status web.Status
	if run(ctx, &out, args...) != nil || json.Unmarshal(out.Bytes(), &status) != nil {
		return nil
	}
	return &status
}

// HasJoined reports whether a status, which may be nil, lists a worker as present.
func HasJoined(s *web.Status, worker string) bool {
	return s != nil && slices.ContainsFunc(s.Workers, func(w web.WorkerStatus) bool { return w.ID == worker && !w.Gone })
}

// AwaitNodes returns when this machine can connect to a node of the cluster file, as a worker would.
func AwaitNodes(ctx context.Context, clusterPath string, timeout time.Duration) error {
	cluster, err := config.LoadCluster(clusterPath)
	if err != nil || cluster.NATS.URL != "" {
		return err
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	for deadline := time.Now().Add(timeout); ; {
		var causes []string
		for _, n := range cluster.Nodes {
			conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(n.Host, fmt.Sprint(n.NATS)))
			if err == nil {
				return conn.Close()
			}
			causes = append(causes, n.ID+": "+err.Error())
		}
		if time.Now().After(deadline) {
			return errors.New(unreachablePrefix + strings.Join(causes, "; "))
		}
		if err := AwaitDelay(ctx, SignalPollInterval); err != nil {
			return err
		}
	}
}

// FindUnreachable returns what AwaitNodes has said in another process that has failed with err, or "".
func FindUnreachable(err error) string {
	_, why, isFound := strings.Cut(fmt.Sprint(err), unreachablePrefix)
	if why, _, _ = strings.Cut(why, "\n"); isFound {
		return unreachablePrefix + why
	}
	return ""
}
