package trace

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v7"
	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"weir/record"
)

const (
	traceIDBytes, spanIDBytes = 16, 8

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
	batch             []*tracepb.Span  // the spans that have not been sent yet
	batchBytes        int              // the encoded size of batch
	sentSpans         int              // number of spans sent successfully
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
	span := s.newSpan(trace, parent, id, fmt.Sprintf("round of client %d", r.Client), at[0], at[3])
	span.Attributes = slices.Concat(
		newAttribute("weir.client", r.Client), newAttribute("weir.worker", s.summary.WorkerName(r.Worker)),
		newAttribute("weir.round", int(r.Seq)), newAttribute("weir.staleness", r.Staleness), newAttribute("weir.weight", r.Weight),
		newAttribute("weir.loss", r.Loss), newAttribute("weir.bytes_down", r.BytesDown),
	)
	if isFinite(r.BytesUp) {
		span.Attributes = append(span.Attributes, newAttribute("weir.bytes_up", int(r.BytesUp))...)
	}
	base := s.hashID(versionSpanKey(r.Base))
	span.Links = []*tracepb.Span_Link{{TraceId: base[:traceIDBytes], SpanId: base[:spanIDBytes]}}
	if errorMessage != "" {
		span.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR, Message: toValidUTF8(errorMessage)}
	}
	s.addSpan(span)
	for i, phase := range phaseNames {
		s.addSpan(s.newSpan(trace, id, id+phase, phase, r.findPhaseStart(at, i), at[i+1]))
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
	span := s.newSpan(id, "", id, id, from, at)
	span.Attributes = newAttribute("weir.updates", v.Updates)
	for _, m := range v.Metrics {
		span.Attributes = append(span.Attributes, newAttribute("weir."+m.Name, m.Value)...)
	}
	s.addSpan(span)
}

func versionSpanKey(v uint64) string { return fmt.Sprintf("version %d", v) }

// newSpan returns a span without attributes. trace, parent and id are names that are unique within the
// run; parent is empty for a root span.
func (s *spanExporter) newSpan(trace, parent, id, name string, from, until int64) *tracepb.Span {
	start := s.startTime.UnixNano()
	span := &tracepb.Span{
		TraceId: s.hashID(trace)[:traceIDBytes], SpanId: s.hashID(id)[:spanIDBytes], Name: name, Kind: tracepb.Span_SPAN_KIND_INTERNAL,
		StartTimeUnixNano: uint64(start + from), EndTimeUnixNano: uint64(start + until),
	}
	if parent != "" {
		span.ParentSpanId = s.hashID(parent)[:spanIDBytes]
	}
	return span
}

// addSpan adds a span to the batch, and sends a full batch.
func (s *spanExporter) addSpan(span *tracepb.Span) {
	s.batch, s.batchBytes = append(s.batch, span), s.batchBytes+proto.Size(span)
	if s.batchBytes >= batchSizeBytes {
		s.flush()
	}
}

// hashID derives a deterministic ID from the run and a name.
func (s *spanExporter) hashID(name string) []byte {
	h := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", s.runName, s.startTime.UnixNano(), name))
	return h[:]
}

// newAttribute returns one attribute, or none for an empty string, and for NaN and infinite values,
// which some viewers cannot read.
func newAttribute[T int | float64 | string](key string, value T) []*commonpb.KeyValue {
	var v commonpb.AnyValue
	switch x := any(value).(type) {
	case int:
		v.Value = &commonpb.AnyValue_IntValue{IntValue: int64(x)}
	case float64:
		if !isFinite(x) {
			return nil
		}
		v.Value = &commonpb.AnyValue_DoubleValue{DoubleValue: x}
	case string:
		if x == "" {
			return nil
		}
		v.Value = &commonpb.AnyValue_StringValue{StringValue: toValidUTF8(x)}
	}
	return []*commonpb.KeyValue{{Key: toValidUTF8(key), Value: &v}}
}

// toValidUTF8 repairs a text that was cut within a character, which protobuf refuses.
func toValidUTF8(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// flush sends the pending batch of spans.
func (s *spanExporter) flush() {
	spans := s.batch
	s.batch, s.batchBytes = nil, 0
	if s.err != nil || len(spans) == 0 {
		return
	}
	resource := &resourcepb.Resource{Attributes: append(newAttribute("service.name", "weir"), newAttribute("weir.run", s.runName)...)}
	s.err = s.postWithRetry(&collectorpb.ExportTraceServiceRequest{
		ResourceSpans: []*tracepb.ResourceSpans{{Resource: resource, ScopeSpans: []*tracepb.ScopeSpans{{Spans: spans}}}},
	})
	if s.err == nil {
		s.sentSpans += len(spans)
	}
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
func (s *spanExporter) postWithRetry(request proto.Message) error {
	body, err := proto.Marshal(request)
	if err != nil {
		return err
	}
	delays := &backoff.ExponentialBackOff{InitialInterval: initialBackoff, Multiplier: 2, MaxInterval: maxBackoff}
	answer, err := backoff.Retry(s.ctx, func() ([]byte, error) { return s.postOnce(body) },
		backoff.WithBackOff(delays), backoff.WithMaxTries(maxExportAttempts))
	if err != nil {
		return backoff.LastError(err)
	}
	var response collectorpb.ExportTraceServiceResponse
	proto.Unmarshal(answer, &response) //nolint:errcheck // the status has reported success, whatever the body is
	if partial := response.GetPartialSuccess(); partial.GetRejectedSpans() > 0 {
		return fmt.Errorf("the collector has rejected %d spans: %s", partial.GetRejectedSpans(), partial.GetErrorMessage())
	}
	return nil
}

// postOnce sends a request once, and returns the response's body. Its error tells backoff.Retry
// whether and when to repeat the request.
func (s *spanExporter) postOnce(request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(request))
	if err != nil {
		return nil, backoff.Permanent(err)
	}
	r.Header.Set("Content-Type", "application/x-protobuf")
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, backoff.Permanent(fmt.Errorf("%w: does a collector listen there for OTLP over HTTP? Its port is 4318 by default", err))
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return nil, backoff.Permanent(err)
	}
	if resp.StatusCode == http.StatusOK {
		return text, nil
	}
	err = fmt.Errorf("%s: %s %s", s.url, resp.Status, strings.TrimSpace(string(text)))
	if !slices.Contains(retryableStatuses, resp.StatusCode) {
		return nil, backoff.Permanent(err)
	}
	if seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After")); seconds > 0 { // 0 if the header is absent or a date
		return nil, backoff.RetryAfter(min(time.Duration(seconds)*time.Second, maxBackoff), err)
	}
	return nil, err
}
