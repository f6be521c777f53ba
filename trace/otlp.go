package trace

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/record"
)

// Protobuf field numbers from opentelemetry-proto: collector/trace/v1/trace_service.proto and
// trace/v1/trace.proto.
const (
	fieldRequestResourceSpans = 1 // ExportTraceServiceRequest.resource_spans

	fieldResource          = 1
	fieldScopeSpans        = 2
	fieldResourceAttribute = 1
	fieldScopeSpan         = 2

	fieldSpanTraceID   = 1
	fieldSpanID        = 2
	fieldSpanParentID  = 4
	fieldSpanName      = 5
	fieldSpanKind      = 6
	fieldSpanStartTime = 7
	fieldSpanEndTime   = 8
	fieldSpanAttribute = 9
	fieldSpanLink      = 13
	fieldSpanStatus    = 15

	fieldStatusMessage = 2
	fieldStatusCode    = 3

	fieldAttributeKey   = 1
	fieldAttributeValue = 2

	fieldStringValue = 1
	fieldIntValue    = 3
	fieldDoubleValue = 4

	fieldPartialSuccess = 1
	fieldRejectedSpans  = 1
	fieldErrorMessage   = 2
)

const (
	spanKindInternal = 1 // SPAN_KIND_INTERNAL
	statusCodeError  = 2 // STATUS_CODE_ERROR

	batchSizeBytes   = 1 << 20          // a batch of spans is sent once it reaches this size
	maxResponseBytes = 1 << 16          // the rest of a longer response is ignored
	requestTimeout   = 30 * time.Second // applies to each attempt
)

// spanExporter sends spans in batches. It holds one batch in memory, and a few words per version.
type spanExporter struct {
	ctx               context.Context
	url               string
	runName           string // part of every trace and span ID
	startTime         time.Time
	summary           *record.Summary
	versionStartTimes map[uint64]int64 // start of the earliest round of each version, in nanoseconds
	batch             []byte           // encoded spans that have not been sent yet
	sentSpans         int              // number of spans sent successfully
	pendingSpans      int              // number of spans in batch
	err               error            // the first error; nothing is sent after it
}

// Send sends a run to an OpenTelemetry collector by OTLP over HTTP. It returns the number of spans.
//
// Every version is a trace, whose child spans are the rounds of its updates with their phases. A
// round links to its base version. An update that is in no version has a trace of its own. IDs are
// deterministic, so sending a run again produces the same IDs.
func Send(ctx context.Context, endpoint string, run *record.Loaded) (spans int, err error) {
	to, err := url.Parse(endpoint)
	if err != nil || to.Host == "" {
		return 0, fmt.Errorf("%q: must be a URL such as http://localhost:4318", endpoint)
	}
	start, err := runStartTime(run)
	if err != nil {
		return 0, err
	}
	s := &spanExporter{
		ctx: ctx, url: to.JoinPath("v1", "traces").String(), runName: run.Summary.Name, startTime: start,
		versionStartTimes: map[uint64]int64{}, summary: &run.Summary,
	}
	if err := record.EachUpdate(run, s.addRound); err != nil {
		return 0, err
	}
	if err := run.EachVersion(s.addVersion); err != nil {
		return 0, err
	}
	s.flush()
	return s.sentSpans, s.err
}

// runStartTime returns the wall-clock time of the run's time 0, from the most precise of its
// machines' clocks. A simulation has only virtual time, so the modification time of its config is
// used.
func runStartTime(run *record.Loaded) (time.Time, error) {
	if all := run.Summary.Clocks; len(all) > 0 {
		best := slices.MinFunc(all, func(a, b record.Clock) int { return cmp.Compare(a.Within, b.Within) })
		return best.Start, nil
	}
	file, err := os.Stat(filepath.Join(run.Dir, record.ConfigFile))
	if err != nil {
		return time.Time{}, err
	}
	return file.ModTime(), nil
}

// addRound adds the spans of one round to the batch: the round itself and its phases.
func (s *spanExporter) addRound(r roundRow) {
	if r.Verdict == "duplicate" {
		return // the original update has its own row
	}
	at := r.orderedTimes(0)
	id := fmt.Sprintf("client %d round %d", r.Client, r.Seq)
	trace, parent, errorMessage := id, "", ""
	switch {
	case r.Version > 0:
		trace = versionSpanKey(r.Version)
		parent = trace
		if from, known := s.versionStartTimes[r.Version]; !known || at[0] < from {
			s.versionStartTimes[r.Version] = at[0]
		}
	case r.Verdict != "admitted":
		errorMessage = r.Verdict + ": " + r.Reason
	}
	s.addSpan(trace, parent, id, fmt.Sprintf("round of client %d", r.Client), at[0], at[3], func(b []byte) []byte {
		b = appendAttribute(b, "weir.client", r.Client)
		if worker := s.summary.WorkerName(r.Worker); worker != "" {
			b = appendBytes(b, fieldSpanAttribute, encodeKeyValue("weir.worker", worker))
		}
		b = appendAttribute(b, "weir.round", int(r.Seq))
		b = appendAttribute(b, "weir.staleness", r.Staleness)
		b = appendAttribute(b, "weir.weight", r.Weight)
		b = appendAttribute(b, "weir.loss", r.Loss)
		if isFinite(r.BytesUp) {
			b = appendAttribute(b, "weir.bytes_up", int(r.BytesUp))
		}
		b = appendAttribute(b, "weir.bytes_down", r.BytesDown)
		b = appendBytes(b, fieldSpanLink, s.appendIDs(nil, versionSpanKey(r.Base), versionSpanKey(r.Base)))
		if errorMessage != "" {
			status := appendVarintField(appendBytes(nil, fieldStatusMessage, errorMessage), fieldStatusCode, statusCodeError)
			b = appendBytes(b, fieldSpanStatus, status)
		}
		return b
	})
	for i, phase := range phaseNames {
		s.addSpan(trace, id, id+phase, phase, r.findPhaseStart(at, i), at[i+1], nil)
	}
}

// addVersion adds the span of a version to the batch. Its rounds must have been added before.
func (s *spanExporter) addVersion(v record.VersionRow) {
	at := nanoseconds(v.Time)
	from := at
	if first, known := s.versionStartTimes[v.Version]; known {
		from = min(from, first)
	}
	id := versionSpanKey(v.Version)
	s.addSpan(id, "", id, id, from, at, func(b []byte) []byte {
		b = appendAttribute(b, "weir.updates", v.Updates)
		for _, m := range v.Metrics {
			b = appendAttribute(b, "weir."+m.Name, m.Value)
		}
		return b
	})
}

func versionSpanKey(v uint64) string { return fmt.Sprintf("version %d", v) }

// addSpan adds a span to the batch. trace, parent and id are names that are unique within the run;
// parent is empty for a root span. appendExtra, if not nil, appends further fields.
func (s *spanExporter) addSpan(trace, parent, id, name string, from, until int64, appendExtra func([]byte) []byte) {
	if s.err != nil {
		return
	}
	b := s.appendIDs(nil, trace, id)
	if parent != "" {
		b = appendBytes(b, fieldSpanParentID, s.hashID(parent)[:8])
	}
	b = appendBytes(b, fieldSpanName, name)
	b = appendVarintField(b, fieldSpanKind, spanKindInternal)
	b = appendFixed64Field(b, fieldSpanStartTime, uint64(s.startTime.UnixNano()+from))
	b = appendFixed64Field(b, fieldSpanEndTime, uint64(s.startTime.UnixNano()+until))
	if appendExtra != nil {
		b = appendExtra(b)
	}
	s.batch = appendBytes(s.batch, fieldScopeSpan, b)
	s.pendingSpans++
	if len(s.batch) >= batchSizeBytes {
		s.flush()
	}
}

// appendIDs appends the trace ID and span ID fields.
func (s *spanExporter) appendIDs(b []byte, trace, span string) []byte {
	return appendBytes(appendBytes(b, fieldSpanTraceID, s.hashID(trace)[:16]), fieldSpanID, s.hashID(span)[:8])
}

// hashID derives a deterministic ID from the run and a name.
func (s *spanExporter) hashID(name string) []byte {
	h := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", s.runName, s.startTime.UnixNano(), name))
	return h[:]
}

// appendAttribute appends a span attribute. It omits NaN and infinite values, which some viewers
// cannot read.
func appendAttribute[T int | float64](b []byte, key string, value T) []byte {
	if !isFinite(float64(value)) {
		return b
	}
	return appendBytes(b, fieldSpanAttribute, encodeKeyValue(key, value))
}

func encodeKeyValue[T int | float64 | string](key string, value T) []byte {
	var v []byte
	switch x := any(value).(type) {
	case int:
		v = appendVarintField(v, fieldIntValue, uint64(x))
	case float64:
		v = appendFixed64Field(v, fieldDoubleValue, math.Float64bits(x))
	case string:
		v = appendBytes(v, fieldStringValue, x)
	}
	return appendBytes(appendBytes(nil, fieldAttributeKey, key), fieldAttributeValue, v)
}

// flush sends the pending batch of spans.
func (s *spanExporter) flush() {
	if s.err != nil || s.pendingSpans == 0 {
		return
	}
	resource := appendBytes(nil, fieldResourceAttribute, encodeKeyValue("service.name", "weir"))
	resource = appendBytes(resource, fieldResourceAttribute, encodeKeyValue("weir.run", s.runName))
	resourceSpans := appendBytes(appendBytes(nil, fieldResource, resource), fieldScopeSpans, s.batch)
	if s.err = s.postWithRetry(appendBytes(nil, fieldRequestResourceSpans, resourceSpans)); s.err == nil {
		s.sentSpans += s.pendingSpans
	}
	s.batch, s.pendingSpans = s.batch[:0], 0
}

// retryableStatuses lists the HTTP statuses with which an overloaded collector asks for a retry.
// Sending a request twice is harmless, because spans have deterministic IDs.
var retryableStatuses = []int{http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

const (
	maxExportAttempts = 8
	initialBackoff    = 100 * time.Millisecond // doubles after each attempt
	maxBackoff        = 30 * time.Second
)

// postWithRetry sends a request, and retries with exponential backoff if the collector is
// overloaded.
func (s *spanExporter) postWithRetry(request []byte) error {
	for attempt, backoff := 1, initialBackoff; ; attempt, backoff = attempt+1, 2*backoff {
		status, retryAfter, err := s.postOnce(request)
		if err == nil || attempt == maxExportAttempts || !slices.Contains(retryableStatuses, status) {
			return err
		}
		select {
		case <-s.ctx.Done():
			return err
		case <-time.After(min(max(backoff, retryAfter), maxBackoff)):
		}
	}
}

// postOnce sends a request once. retryAfter is the delay from the collector's Retry-After header.
func (s *spanExporter) postOnce(request []byte) (status int, retryAfter time.Duration, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(request))
	if err != nil {
		return 0, 0, err
	}
	r.Header.Set("Content-Type", "application/x-protobuf")
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, 0, fmt.Errorf("%w: does a collector listen there for OTLP over HTTP? Its port is 4318 by default", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return 0, 0, err
	}
	if resp.StatusCode != http.StatusOK {
		seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After")) //nolint:errcheck // 0 if the header is absent or a date
		return resp.StatusCode, time.Duration(seconds) * time.Second,
			fmt.Errorf("%s: %s %s", s.url, resp.Status, strings.TrimSpace(string(text)))
	}
	return resp.StatusCode, 0, partialSuccessError(text)
}

// partialSuccessError returns an error if the response reports that the collector rejected some
// spans.
func partialSuccessError(response []byte) error {
	message, _ := findField(response, fieldPartialSuccess)
	reason, _ := findField(message, fieldErrorMessage)
	if _, count := findField(message, fieldRejectedSpans); count > 0 {
		return fmt.Errorf("the collector has rejected %d spans: %s", count, reason)
	}
	return nil
}

// findField returns the last value of a protobuf field, as bytes or as a varint. It returns zero
// values if the message lacks the field or is malformed.
func findField(message []byte, number protowire.Number) (b []byte, v uint64) {
	for len(message) > 0 {
		n, kind, size := protowire.ConsumeTag(message)
		if size < 0 {
			return nil, 0
		}
		message = message[size:]
		if size = protowire.ConsumeFieldValue(n, kind, message); size < 0 {
			return nil, 0
		}
		if n == number && kind == protowire.BytesType {
			b, _ = protowire.ConsumeBytes(message)
		} else if n == number && kind == protowire.VarintType {
			v, _ = protowire.ConsumeVarint(message)
		}
		message = message[size:]
	}
	return b, v
}
