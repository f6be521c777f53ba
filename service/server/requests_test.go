package server

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"weir/keys"
	"weir/service"
	"weir/service/member"
)

// Each request goes through the routes of a leader whose only run has finished.
func TestAServerChecksEachRequest(t *testing.T) {
	link, err := member.CreateFirstServer(t.TempDir(), "team", "id", service.Member{Name: "srv1"})
	if err != nil {
		t.Fatal(err)
	}
	s := &server{Config: Config{Dir: t.TempDir(), Link: link, Log: zap.NewNop()}, liveness: new(service.Liveness)}
	certs := map[string]*x509.Certificate{}
	for name, role := range map[string]service.Role{
		"ada": service.RoleSubmitter, "ben": service.RoleSubmitter, "a": service.RoleSite, "b": service.RoleSite, "revoked": "",
	} {
		key, err := keys.EnsureMemberKey(filepath.Join(t.TempDir(), "key.pem"), name, "")
		if err != nil {
			t.Fatal(err)
		}
		if certs[name] = key.Leaf; role != "" {
			m := service.Member{Name: name, Role: role, Key: keys.Fingerprint(key.Leaf), Cert: key.Leaf.Raw}
			s.state.Members = append(s.state.Members, m)
		}
	}
	s.state.ID, s.state.Revoked = "id", []string{keys.Fingerprint(certs["revoked"])}
	s.state.Runs = []service.Run{
		{Number: 1, By: "ada", State: service.Done, Participants: []string{keys.Fingerprint(certs["a"])}},
		{Number: 2, By: "ada", State: service.Running, Participants: []string{keys.Fingerprint(certs["a"])}},
	}
	for _, run := range []uint64{1, 2} {
		dir := s.recordFolderOf(run)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		files := map[string]string{"summary.json": `{"kind": "cluster", "stopped_by": "versions"}`, "model.safetensors": "weights"}
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	mux, sum := http.NewServeMux(), sha256.Sum256([]byte("files"))
	for _, r := range s.routes() {
		mux.Handle(r.pattern, s.newHandler(r))
	}
	upload := "PUT /bundles/" + hex.EncodeToString(sum[:])
	for _, c := range []struct{ who, request, body, want string }{
		{"ada", upload, "files", "null"},
		{"ada", upload, "other files", "does not match its signed digest"},
		{"ada", "POST /runs", `{"bundle": "x", "signature": ""}`, "signature"},
		{"revoked", "POST /members", `{"name": "revoked", "role": "site"}`, "this key was revoked"},
		{"revoked", "GET /runs/1/model", "", "does not belong to a member"},
		{"ada", "GET /runs/1/model", "", "weights"},
		{"a", "GET /runs/1/model", "", "weights"},
		{"a", "GET /runs/2/model", "", "only after the run has finished"},
		{"a", "GET /runs/1/record", "", "has the role site"},
		{"b", "GET /runs/1/model", "", "access denied"},
		{"ben", "GET /runs/1/model", "", "access denied"},
		{"ben", "POST /runs/1/delete", "", "access denied"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		r, w := httptest.NewRequest(method, path, strings.NewReader(c.body)), httptest.NewRecorder()
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{certs[c.who]}}
		if mux.ServeHTTP(w, r); !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s, %s: got %q, want %q", c.who, c.request, w.Body, c.want)
		}
	}
}

func TestOnlyTheOwnerReadsAResult(t *testing.T) {
	r := service.Run{By: "ada", State: service.Failed, Result: "record 4711", Metric: service.Metric{Name: "loss", Value: 1}}
	for name, reads := range map[string]bool{"ada": true, "ben": false} {
		s := buildRunStatus(r, new(service.Plan), service.Member{Name: name, Role: service.RoleSubmitter})
		if (s.Result != "") != reads || (s.Metric.Name != "") != reads {
			t.Errorf("%s reads %+v", name, s)
		}
	}
}
