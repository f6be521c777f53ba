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

	"weir/config"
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
		ClusterIP   string         `yaml:"clusterIP"`
		ServiceName string         `yaml:"serviceName"`
		Replicas    int            `yaml:"replicas"`
		Completions int            `yaml:"completions"`
		Mode        string         `yaml:"completionMode"`
		Selector    map[string]any `yaml:"selector"`
		Ports       []struct {
			Name string `yaml:"name"`
			Port int    `yaml:"port"`
		} `yaml:"ports"`
		Template struct {
			Spec struct {
				Inits      []container `yaml:"initContainers"`
				Containers []container `yaml:"containers"`
				Volumes    []volume    `yaml:"volumes"`
			} `yaml:"spec"`
		} `yaml:"template"`
		MaxUnavailable int   `yaml:"maxUnavailable"`
		Claims         []any `yaml:"volumeClaimTemplates"`
	} `yaml:"spec"`
}

type container struct {
	Image   string   `yaml:"image"`
	Command []string `yaml:"command"`
	Args    []string `yaml:"args"`
	Ports   []struct {
		Name          string `yaml:"name"`
		ContainerPort int    `yaml:"containerPort"`
	} `yaml:"ports"`
	Liveness  probe   `yaml:"livenessProbe"`
	Readiness probe   `yaml:"readinessProbe"`
	Mounts    []mount `yaml:"volumeMounts"`
}

type mount struct {
	Name        string `yaml:"name"`
	Path        string `yaml:"mountPath"`
	ReadOnly    bool   `yaml:"readOnly"`
	SubPathExpr string `yaml:"subPathExpr"`
}

type probe struct {
	HTTPGet struct {
		Path, Port, Scheme string
	} `yaml:"httpGet"`
}

type volume struct {
	Name   string `yaml:"name"`
	Secret struct {
		SecretName string `yaml:"secretName"`
		Items      []struct{ Key, Path string }
	} `yaml:"secret"`
	Claim struct {
		ClaimName string `yaml:"claimName"`
	} `yaml:"persistentVolumeClaim"`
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

// TestManifests_Long wants the manifests to say what the cluster file beside them says: pods, names,
// ports and keys.
func TestManifests_Long(t *testing.T) {
	suite.Long(t)
	text, err := os.ReadFile(scriptsDir + "kubernetes/weir.yaml")
	if err != nil {
		t.Fatal(err)
	}
	all := objects(t, text)
	cluster, err := config.LoadCluster(scriptsDir + "kubernetes/cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	service, nodes, workers := all["Service weir-coordinator"], all["StatefulSet weir-coordinator"], all["Job weir-worker"]
	if service.Spec.ClusterIP != "None" || nodes.Spec.ServiceName != "weir-coordinator" {
		t.Error("without a headless service pods have no names")
	}
	if budget := all["PodDisruptionBudget weir-coordinator"]; budget.Spec.MaxUnavailable != (len(cluster.Nodes)-1)/2 {
		t.Errorf("%d nodes may be away, and %d are there", budget.Spec.MaxUnavailable, len(cluster.Nodes))
	}
	if nodes.Spec.Replicas != len(cluster.Nodes) || workers.Spec.Completions != len(cluster.Workers) || len(nodes.Spec.Claims) != 1 {
		t.Errorf("%d and %d pods, and %d nodes and %d workers", nodes.Spec.Replicas, workers.Spec.Completions, len(cluster.Nodes),
			len(cluster.Workers))
	}
	if !slices.Contains(nodes.Spec.Template.Spec.Containers[0].Args, "--stay") || workers.Spec.Mode != "Indexed" {
		t.Error("what has finished is started again")
	}
	var pods, hands []string
	for i, n := range cluster.Nodes {
		pods = append(pods, fmt.Sprintf("weir-coordinator-%d", i))
		if n.ID != pods[i] || n.Host != n.ID+".weir-coordinator" {
			t.Errorf("node %s on %s is no pod of the service", n.ID, n.Host)
		}
		for at, port := range map[string]int{"raft": n.Raft, "nats": n.NATS, "routes": n.Routes, "http": n.HTTP} {
			if !slices.ContainsFunc(service.Spec.Ports, func(p struct {
				Name string `yaml:"name"`
				Port int    `yaml:"port"`
			},
			) bool {
				return p.Name == at && p.Port == port
			}) {
				t.Errorf("the service has no port %s, %d", at, port)
			}
		}
	}
	for i, w := range cluster.Workers {
		hands = append(hands, fmt.Sprintf("weir-worker-%d", i))
		if w.ID != hands[i] {
			t.Errorf("worker %s is no pod", w.ID)
		}
	}
	wantContainer(t, "coordinator", nodes, pods, "$(POD)")
	wantContainer(t, "worker", workers, hands, "weir-worker-$(JOB_COMPLETION_INDEX)")
	wantWritable(t, workers.Spec.Template.Spec.Containers[0], "/tmp", "/dev/shm", "/var/lib/weir")
	c := nodes.Spec.Template.Spec.Containers[0]
	if c.Liveness.HTTPGet.Path != "/healthz" || c.Readiness.HTTPGet.Path != "/readyz" || c.Readiness.HTTPGet.Scheme != "HTTPS" {
		t.Errorf("probes: %+v, %+v", c.Liveness, c.Readiness)
	}
}

// wantContainer wants flags that exist, and each pod's keys, all of them, for that pod alone.
func wantContainer(t *testing.T, role string, o object, pods []string, id string) {
	t.Helper()
	c := o.Spec.Template.Spec.Containers[0]
	if c.Args[0] != role {
		t.Errorf("%s runs weir %s", o.Metadata.Name, c.Args[0])
	}
	knowsFlags(t, o.Metadata.Name, role, c.Args[1:])
	alone := false
	for _, m := range c.Mounts {
		alone = alone || m.Name == "keys" && m.SubPathExpr == id
	}
	if !alone || !slices.Contains(c.Args, "--id="+id) {
		t.Errorf("%s mounts the keys of others", o.Metadata.Name)
	}
	made := t.TempDir()
	makeKeys := exec.Command(binary(t), "keys", "make", scriptsDir+"kubernetes/cluster.yaml", "--out", made+"/keys")
	if out, err := makeKeys.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var want, got []string
	for _, pod := range pods {
		files, err := os.ReadDir(filepath.Join(made, "keys", pod))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			want = append(want, fmt.Sprintf("%s.%s -> %s/%s", pod, f.Name(), pod, f.Name()))
		}
	}
	for _, v := range o.Spec.Template.Spec.Volumes {
		for _, item := range v.Secret.Items {
			got = append(got, item.Key+" -> "+item.Path)
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%s mounts\n%s\nand weir keys makes\n%s", o.Metadata.Name, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	kustomization, err := os.ReadFile(scriptsDir + "kubernetes/kustomization.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range got {
		key, path, _ := strings.Cut(item, " -> ")
		if !strings.Contains(string(kustomization), "- "+key+"=keys/"+path+"\n") {
			t.Errorf("kustomization.yaml has no %s", key)
		}
	}
}

// TestKustomizations_Long wants the commands of docs/containers.md to make objects that Kubernetes accepts,
// with each component.
func TestKustomizations_Long(t *testing.T) {
	suite.Long(t)
	if _, err := exec.LookPath("kubectl"); err != nil {
		t.Skip("no kubectl here")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(scriptsDir+"kubernetes")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "run.yaml"), []byte("name: x\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(binary(t), "keys", "make", filepath.Join(dir, "cluster.yaml"),
		"--out", filepath.Join(dir, "keys")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	base, err := os.ReadFile(scriptsDir + "kubernetes/kustomization.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var all []byte
	for component, has := range map[string]func(o object) bool{
		"": func(o object) bool { return len(o.Spec.Template.Spec.Inits) == 0 },
		"claim": func(o object) bool {
			return slices.ContainsFunc(o.Spec.Template.Spec.Volumes,
				func(v volume) bool { return v.Name == "data" && v.Claim.ClaimName == "weir-data" })
		},
		"torch": func(o object) bool { return o.Spec.Template.Spec.Containers[0].Image == "weir-torch:latest" },
		"download": func(o object) bool {
			return len(o.Spec.Template.Spec.Inits) == 1 && slices.Equal(o.Spec.Template.Spec.Inits[0].Args[:2], []string{"data", "get"})
		},
	} {
		text := fmt.Appendf(base[:len(base):len(base)], "components: [%s]\n", component)
		if err := os.WriteFile(filepath.Join(dir, "kustomization.yaml"), text, 0o644); err != nil {
			t.Fatal(err)
		}
		made, err := exec.Command("kubectl", "kustomize", dir).Output()
		if err != nil {
			t.Fatalf("%q: %v", component, err)
		}
		if !has(objects(t, made)["Job weir-worker"]) {
			t.Errorf("%q does not change the workers:\n%s", component, made)
		}
		all = fmt.Appendf(all, "%s---\n", made)
	}
	made, err := exec.Command("kubectl", "kustomize", scriptsDir+"kubernetes/service").Output()
	if err != nil {
		t.Fatal(err)
	}
	conforms(t, append(all, made...))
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
