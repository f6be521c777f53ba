package scripts

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/internal/suite"
)

// knowsFlags wants every flag in args to be one that the command has.
func knowsFlags(t *testing.T, where, role string, args []string) {
	t.Helper()
	help, err := exec.Command(binary(t), role, "--help").CombinedOutput()
	if err != nil {
		t.Fatalf("weir %s --help: %v\n%s", role, err, help)
	}
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		if strings.HasPrefix(name, "--") && !regexp.MustCompile(regexp.QuoteMeta(name)+`\b`).Match(help) {
			t.Errorf("%s: weir %s has no %s", where, role, name)
		}
	}
}

func TestUnits_Long(t *testing.T) {
	suite.Long(t)
	dir := t.TempDir()
	for _, role := range []string{"coordinator", "worker"} {
		name := "weir-" + role + "@.service"
		text, err := os.ReadFile(scriptsDir + "systemd/" + name)
		if err != nil {
			t.Fatal(err)
		}
		_, start, found := strings.Cut(string(text), "\nExecStart=/usr/local/bin/weir "+role+" ")
		if !found {
			t.Fatalf("%s does not start weir %s", name, role)
		}
		line, _, _ := strings.Cut(start, "\n")
		knowsFlags(t, name, role, strings.Fields(line))
		here := strings.ReplaceAll(string(text), "/usr/local/bin/weir", binary(t))
		if err := os.WriteFile(filepath.Join(dir, name), []byte(here), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("no systemd-analyze here")
	}
	out, err := exec.Command("systemd-analyze", "verify", filepath.Join(dir, "weir-coordinator@.service"),
		filepath.Join(dir, "weir-worker@.service")).CombinedOutput()
	if err != nil || strings.Contains(string(out), dir) {
		t.Errorf("%v\n%s", err, out)
	}
}

// object is what the tests want of a Kubernetes object.
type object struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string `yaml:"kind"`
	Metadata   struct {
		Name string `yaml:"name"`
	} `yaml:"metadata"`
	Spec struct {
		Template struct {
			Spec struct {
				Containers []container `yaml:"containers"`
			} `yaml:"spec"`
		} `yaml:"template"`
	} `yaml:"spec"`
}

type container struct {
	Command []string `yaml:"command"`
	Args    []string `yaml:"args"`
	Mounts  []mount  `yaml:"volumeMounts"`
}

type mount struct {
	Path     string `yaml:"mountPath"`
	ReadOnly bool   `yaml:"readOnly"`
}

// objects reads Kubernetes objects.
func objects(t *testing.T, text []byte) map[string]object {
	t.Helper()
	found := make(map[string]object)
	for _, document := range strings.Split(string(text), "\n---\n") {
		var o object
		if err := yaml.Unmarshal([]byte(document), &o); err != nil {
			t.Fatal(err)
		}
		if o.APIVersion == "" || o.Kind == "" || o.Metadata.Name == "" {
			t.Errorf("an object without apiVersion, kind or name: %+v", o)
		}
		found[o.Kind+" "+o.Metadata.Name] = o
	}
	return found
}

func TestKustomizationOfAServiceConforms_Long(t *testing.T) {
	suite.Long(t)
	if _, err := exec.LookPath("kubectl"); err != nil {
		t.Skip("no kubectl here")
	}
	made, err := exec.Command("kubectl", "kustomize", scriptsDir+"kubernetes/service").Output()
	if err != nil {
		t.Fatal(err)
	}
	conforms(t, made)
}

// Every pod of a service has the command of TestFirstServerRejoinsAfterLosingItsFolder in cli, which
// never creates a service, and needs no shell.
func TestPodsOfAService_Long(t *testing.T) {
	suite.Long(t)
	text, err := os.ReadFile(scriptsDir + "kubernetes/service/service.yaml")
	if err != nil {
		t.Fatal(err)
	}
	c := objects(t, text)["StatefulSet weir"].Spec.Template.Spec.Containers[0]
	if len(c.Command) > 0 || c.Args[0] != "serve" || !slices.Contains(c.Args, "--join-file=/invitations/$(POD)") {
		t.Errorf("the pods run %q %q", c.Command, c.Args)
	}
	knowsFlags(t, "weir", "serve", c.Args)
	wantWritable(t, c, "/tmp", "/var/lib/weir")
}

// TestLaunchManifests in cli checks their references and commands, without a network.
func TestLaunchedManifestsConform_Long(t *testing.T) {
	suite.Long(t)
	dir := t.TempDir()
	bash{dir: dir}.write(t, "run.yaml", tinyRun)
	var all []byte
	for _, kind := range []string{"kubernetes", "sweep"} {
		c := exec.Command(binary(t), "launch", kind, "run.yaml", "--image=weir:1", "--gpus=1", "--out="+kind)
		c.Dir = dir
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		text, err := os.ReadFile(filepath.Join(dir, kind, "manifests.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		all = fmt.Appendf(all, "%s---\n", text)
	}
	all = all[:len(all)-len("---\n")]
	for _, job := range []string{"Job run-worker-1", "Job run-sweep-shard"} {
		wantWritable(t, objects(t, all)[job].Spec.Template.Spec.Containers[0], "/tmp", "/dev/shm", "/var/lib/weir")
	}
	conforms(t, all)
}

// wantWritable wants volumes at paths, since the root of every container is read-only.
func wantWritable(t *testing.T, c container, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if !slices.ContainsFunc(c.Mounts, func(m mount) bool { return m.Path == path && !m.ReadOnly }) {
			t.Errorf("weir %s cannot write to %s", c.Args[0], path)
		}
	}
}

// conforms compares objects with Kubernetes's own schemas, where kubeconform is installed and can
// download them.
func conforms(t *testing.T, objects []byte) {
	t.Helper()
	if _, err := net.LookupHost("raw.githubusercontent.com"); err != nil {
		return // kubeconform would try for half a minute
	}
	check := exec.Command("kubeconform", "-strict")
	check.Stdin = strings.NewReader(string(objects))
	out, err := check.CombinedOutput()
	if err != nil && !errors.Is(err, exec.ErrNotFound) && !strings.Contains(string(out), "failed downloading schema") {
		t.Errorf("%v\n%s", err, out)
	}
}
