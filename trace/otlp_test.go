package trace

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/record"
)

// span is a span as a collector reads it.
type span struct {
	trace, id, parent, name, fault string
	start, end                     uint64
	links                          []string
}

// collector is an OpenTelemetry collector that keeps spans by their ids. It wants the first request
// once more.
func collector(t *testing.T) (url string, spans map[string]span) {
	spans = map[string]span{}
	busy := true
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if busy {
			busy = false
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		body, err := io.ReadAll(r.Body)
		if err != nil || r.URL.Path != "/v1/traces" || r.Header.Get("Content-Type") != "application/x-protobuf" {
			t.Errorf("%s %s, %v", r.URL.Path, r.Header, err)
		}
		fields(t, body, func(_ protowire.Number, _ uint64, resource []byte) {
			fields(t, resource, func(field protowire.Number, _ uint64, scope []byte) {
				if field != 2 { // scope_spans
					return
				}
				fields(t, scope, func(_ protowire.Number, _ uint64, message []byte) {
					s := readSpan(t, message)
					spans[s.trace+s.id] = s
				})
			})
		})
	}))
	t.Cleanup(server.Close)
	return server.URL, spans
}

func readSpan(t *testing.T, message []byte) (s span) {
	fields(t, message, func(field protowire.Number, v uint64, b []byte) {
		switch field {
		case 1: // trace_id
			s.trace = string(b)
		case 2: // span_id
			s.id = string(b)
		case 4: // parent_span_id
			s.parent = string(b)
		case 5: // name
			s.name = string(b)
		case 7: // start_time_unix_nano
			s.start = v
		case 8: // end_time_unix_nano
			s.end = v
		case 13: // links
			to := readSpan(t, b)
			s.links = append(s.links, to.trace+to.id)
		case 15: // status
			fields(t, b, func(field protowire.Number, _ uint64, b []byte) {
				if field == 2 { // message
					s.fault = string(b)
				}
			})
		}
	})
	return s
}

// A collector gets a span for every version, every round and its phases. Those of a version are
// within it, and every round links to the version that it began from.
func TestSend(t *testing.T) {
	run, err := record.Open(simulated(t, "stop.versions=300", "staleness.max=3", "aggregate.kind=fedbuff"))
	if err != nil {
		t.Fatal(err)
	}
	rounds, late := 0, 0
	if err := record.EachUpdate(run, func(r roundRow) {
		rounds++
		if r.Verdict != "admitted" {
			late++
		}
	}); err != nil {
		t.Fatal(err)
	}
	url, spans := collector(t)
	sent, err := Send(t.Context(), url, run)
	if want := 301 + 4*rounds; err != nil || sent != want || len(spans) != want || late == 0 {
		t.Fatalf("%d spans sent and %d received, %d rounds late, %v; want %d", sent, len(spans), late, err, want)
	}
	for _, s := range spans {
		parent, inside := spans[s.trace+s.parent]
		if s.parent != "" && (!inside || s.start < parent.start || s.end > parent.end) || s.end < s.start {
			t.Fatalf("%+v is not within %+v", s, parent)
		}
		if strings.HasPrefix(s.name, "round") && !strings.HasPrefix(spans[s.links[0]].name, "version") {
			t.Fatalf("%+v links to %+v", s, spans[s.links[0]])
		}
		if s.fault != "" {
			late--
		}
	}
	if late != 0 {
		t.Errorf("%d rounds lack the reason why they were late", late)
	}
}

// What a collector refuses is an error with its own words.
func TestRefusedSpans(t *testing.T) {
	// The field partial_success, with rejected_spans and error_message.
	partial := appendBytes(nil, 1, appendBytes(appendVarintField(nil, 1, 2), 2, "too old"))
	for want, answer := range map[string]http.HandlerFunc{
		"400 Bad Request malformed": func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "malformed", http.StatusBadRequest)
		},
		"the collector has rejected 2 spans: too old": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "%s", partial) },
	} {
		server := httptest.NewServer(answer)
		s := &spanExporter{ctx: t.Context(), url: server.URL}
		s.addSpan(s.newSpan("version 1", "", "version 1", "version 1", 0, 1))
		if s.flush(); s.err == nil || !strings.Contains(s.err.Error(), want) {
			t.Errorf("got %v, want %q", s.err, want)
		}
		server.Close()
	}
}
