package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/csv"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"weir/internal/json"
)

// auditResult holds the totals that the final audit counted.
type auditResult struct {
	Versions  uint64 `json:"versions"`
	Committed int    `json:"committed"` // updates in the record
	Told      int    `json:"told"`      // updates whose commit was acknowledged to a worker
	Replayed  uint64 `json:"replayed"`  // versions that a replay of the recorded log produces
	// Off is the largest difference, in any parameter, between what a client computed and the sum
	// of its committed updates, pending updates and error-feedback residual.
	Off  float64 `json:"off,omitzero"`
	Loss float64 `json:"loss,omitzero"` // final loss; replaces Off with --run learning
}

func (a auditResult) String() string {
	text := fmt.Sprintf("%d versions, %d updates committed, %d acknowledged to workers", a.Versions, a.Committed, a.Told)
	if a.Replayed > 0 {
		text += fmt.Sprintf("; replaying the log gives %d versions", a.Replayed)
	}
	if a.Loss > 0 {
		return text + fmt.Sprintf("\nfinal loss: %.2g", a.Loss)
	}
	return text + fmt.Sprintf("\ncomputed and accounted updates differ by %.2g (values are at most 1)", a.Off)
}

// updateID names an update.
type updateID struct{ client, round uint64 }

// audit ends the run, and compares what the processes have recorded of it.
func (c *cluster) audit(ctx context.Context) (a auditResult) {
	c.stopRun(ctx)
	records := map[string]string{} // by node
	for _, node := range c.nodes {
		for _, file := range []string{"versions.csv", "updates.csv", "model.safetensors"} {
			b, err := os.ReadFile(filepath.Join(c.folder(node), "run", file))
			if err != nil {
				c.reportFinding("%s left no record: %v", node, err)
				continue
			}
			if file == "model.safetensors" && len(b) >= 8 { // skip the header, which differs by release
				b = b[min(8+binary.LittleEndian.Uint64(b), uint64(len(b))):]
			}
			if first, known := records[file]; known && first != string(b) {
				c.reportFinding("%s: %s differs from the copy on %s", node, file, c.nodes[0])
			}
			records[file] = string(b)
		}
	}
	committed := c.parseCommittedUpdates(records["updates.csv"])
	a.Committed = len(committed)
	a.Versions = uint64(max(0, strings.Count(records["versions.csv"], "\n")-2)) // without the head and version 0
	a.Told = c.checkAcknowledgedCommits(committed)
	if a.Committed > 0 && a.Told == 0 {
		c.reportFinding("%d updates are committed, but none was acknowledged to a worker", a.Committed)
	}
	if c.Run == "learning" {
		a.Loss = c.checkFinalLoss()
	} else {
		a.Off = c.checkUpdateConservation(committed)
	}
	if !c.recordsFullLog() {
		return a
	}
	a.Replayed = c.replay(ctx)
	if a.Replayed != a.Versions {
		c.reportFinding("the record has %d versions, but replaying the log gives %d", a.Versions, a.Replayed)
	}
	return a
}

// stopRun stops the run, and waits for all processes to end.
func (c *cluster) stopRun(ctx context.Context) {
	deadline := time.Now().Add(recoveryTimeout)
	for !c.awaitHealthy(ctx) && time.Now().Before(deadline) {
		c.restartExitedProcesses(c.lastNodeFault, c.nodes)
	}
	stop := exec.CommandContext(ctx, c.binary, "nodes", "stop", "--config", "run.yaml", "--cluster", c.labPath("cluster.yaml"),
		"--keys", c.labPath("keys", "operator"))
	if out, err := stop.CombinedOutput(); err != nil {
		c.reportFinding("the run cannot be stopped: %s", bytes.TrimSpace(out))
	}
	for _, name := range append(c.nodes, c.workers...) {
		for c.isRunning(name) && time.Now().Before(deadline) {
			time.Sleep(50 * time.Millisecond)
		}
		if c.isRunning(name) {
			c.reportFinding("%s did not exit after the run finished", name)
			c.kill(name)
		} else if p := c.process(name); p.err != nil {
			c.reportFinding("%s exited with an error after the run finished: %v: %s", name, p.err, exitMessage(logPath(name)))
		}
	}
}

// parseCommittedUpdates returns the version of every committed update in a record.
func (c *cluster) parseCommittedUpdates(text string) map[updateID]uint64 {
	in := map[updateID]uint64{}
	rows := csv.NewReader(strings.NewReader(text))
	column := map[string]int{}
	for line := 0; ; line++ {
		row, err := rows.Read()
		if err == io.EOF {
			return in
		}
		if err != nil {
			c.reportFinding("updates.csv: %v", err)
			return in
		}
		if line == 0 {
			for i, name := range row {
				column[name] = i
			}
			continue
		}
		number := func(name string) uint64 {
			n, _ := strconv.ParseUint(row[column[name]], 10, 64) //nolint:errcheck // an empty cell is 0
			return n
		}
		version, id := number("version"), updateID{number("client"), number("seq")}
		if version == 0 {
			continue
		}
		if in[id] != 0 {
			c.reportFinding("update %v is committed twice, in versions %d and %d", id, in[id], version)
		}
		in[id] = version
	}
}

// checkAcknowledgedCommits counts the commits that were acknowledged to workers, and reports each
// one that the record lacks or has in a different version.
func (c *cluster) checkAcknowledgedCommits(committed map[updateID]uint64) int {
	told := map[updateID]bool{}
	for _, worker := range c.workers {
		c.scanWorkerLog(worker, func(e updateEvent) {
			if e.outcome != "committed" {
				return
			}
			told[e.id] = true
			if committed[e.id] != e.version {
				c.reportFinding("%s was told that %v is in version %d, the record has it in %d", worker, e.id, e.version, committed[e.id])
			}
		})
	}
	return len(told)
}

// updateEvent is a line of a worker's log about an update.
type updateEvent struct {
	at      time.Time
	outcome string
	id      updateID
	version uint64 // 0 for none
}

// scanWorkerLog reads a worker's log for the outcomes of its updates.
func (c *cluster) scanWorkerLog(worker string, do func(updateEvent)) {
	f, err := os.Open(logPath(worker))
	if err != nil {
		c.reportFinding("%v", err)
		return
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		parts := strings.SplitN(lines.Text(), "\t", 4)
		if len(parts) < 4 {
			continue
		}
		var fields struct {
			Client  *uint64 `json:"client"`
			Round   *uint64 `json:"round"`
			Version uint64  `json:"version"`
		}
		if json.Unmarshal([]byte(parts[3]), &fields) != nil || fields.Client == nil || fields.Round == nil {
			continue // the line is not about an update, or was truncated by a kill
		}
		at, _ := time.Parse(time.RFC3339Nano, parts[0]) //nolint:errcheck // fails only after a truncated line
		do(updateEvent{at, parts[2], updateID{*fields.Client, *fields.Round}, fields.Version})
	}
}

// replay rebuilds every version from the recorded logs.
func (c *cluster) replay(ctx context.Context) uint64 {
	var said bytes.Buffer
	replay := exec.CommandContext(ctx, c.binary, "replay", "--json", ".")
	replay.Stderr = &said
	out, err := replay.Output()
	if err != nil {
		c.reportFinding("replay: %v: %s", err, said.String())
		return 0
	}
	var r struct {
		Versions uint64 `json:"versions"`
	}
	if err := json.Unmarshal(out, &r); err != nil {
		c.reportFinding("replay: %v", err)
	}
	return r.Versions
}
