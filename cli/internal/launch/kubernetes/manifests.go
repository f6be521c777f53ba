package kubernetes

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/cli/internal/launch"

	"weir/cli/console"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/internal/supervise"
	"weir/internal/words"
)

// deployment is a launch as Kubernetes has it: the names and the specs of its objects.
type deployment struct{ *launch.Launch }

// object is a Kubernetes object, or a part of one.
type object = map[string]any

// The labels of every object. A second launch of a name has the same run label, and another id.
const (
	runLabel  = "weir/run"
	idLabel   = "weir/launch"
	roleLabel = "weir/role"
)

const (
	manifestsFile = "manifests.yaml"
	// maxPartBytes keeps a ConfigMap below the 256 KiB that kubectl apply can remember, in base64.
	maxPartBytes = 180 << 10
	// maxWorkerFailures is how often a worker is replaced after a crash. Signals and evictions do not count.
	maxWorkerFailures = 6
	invitationFile    = "invitation"
)

// writeFiles stores the project, and writes the manifests.
func (l deployment) writeFiles(project launch.Project) error {
	size, err := l.SaveProject(project)
	if err != nil {
		return err
	}
	if l.IsUploaded = size > launch.MaxProjectBytes; l.IsUploaded && l.Kind != launch.KubernetesRun {
		return console.Usagef("the files in %s have %s when compressed, and manifests hold at most %s: "+
			"list large files in .gitignore, and provide them with --data-claim", l.Source,
			words.Bytes(uint64(size)), words.Bytes(launch.MaxProjectBytes))
	}
	if project.Invitation != "" {
		if err := os.WriteFile(l.JoinPath(invitationFile), []byte(project.Invitation), 0o600); err != nil {
			return err
		}
	}
	_, err = l.writeManifests()
	return err
}

// manifests builds the objects of a launch.
type manifests struct {
	deployment
	objects []object
	parts   []string // the names of the project's ConfigMaps
	err     error
}

// writeManifests writes the manifests, with the keys for the launch's plan.
func (l deployment) writeManifests() (*manifests, error) {
	if l.Kind == launch.KubernetesRun {
		err := launch.WriteCluster(l.JoinPath(launch.ClusterFile), l.JoinPath(launch.KeysFolder), l.listNodePods(), l.Plan.Workers)
		if err != nil {
			return nil, err
		}
	}
	m := l.newManifests()
	switch l.Kind {
	case launch.KubernetesSweep:
		m.addSweep()
	case launch.KubernetesSite:
		m.addSite()
	default:
		cluster := m.addImmutable("ConfigMap", "cluster", map[string][]byte{launch.ClusterFile: m.readFile(launch.ClusterFile)})
		m.addNodes(cluster)
		for _, w := range l.Plan.Workers {
			m.addWorker(w, cluster)
		}
	}
	text, err := encodeObjects(m.objects)
	if err = errors.Join(m.err, err); err != nil {
		return nil, err
	}
	return m, atomicfile.WriteBytes(l.JoinPath(manifestsFile), text)
}

// newManifests begins with the project, which every pod has.
func (l deployment) newManifests() *manifests {
	m := &manifests{deployment: l}
	if l.IsUploaded {
		return m
	}
	for part := range slices.Chunk(m.readFile(launch.ProjectFile), maxPartBytes) {
		key := fmt.Sprintf("%s%03d", launch.PartPrefix, len(m.parts))
		m.parts = append(m.parts, m.addImmutable("ConfigMap", "project", map[string][]byte{key: part}))
	}
	return m
}

func encodeObjects(objects []object) (text []byte, err error) {
	for i, o := range objects {
		document, err := yaml.Dump(o, yaml.WithIndent(2), yaml.WithLineWidth(-1))
		if err != nil {
			return nil, err
		}
		if i > 0 {
			text = append(text, "---\n"...)
		}
		text = append(text, document...)
	}
	return text, nil
}

func (m *manifests) readFile(names ...string) []byte {
	b, err := os.ReadFile(m.JoinPath(names...))
	m.err = errors.Join(m.err, err)
	return b
}

// readKeys adds the files of a key folder to files, under a prefix.
func (m *manifests) readKeys(files map[string][]byte, owner, prefix string) {
	entries, err := os.ReadDir(m.JoinPath(launch.KeysFolder, owner))
	m.err = errors.Join(m.err, err)
	for _, e := range entries {
		files[prefix+e.Name()] = m.readFile(launch.KeysFolder, owner, e.Name())
	}
}

func (l deployment) buildLabels(role string) object {
	return object{runLabel: l.Name, idLabel: l.ID, roleLabel: role}
}

func (l deployment) newObject(apiVersion, kind, name, role string, spec object) object {
	metadata := object{"name": name, "labels": l.buildLabels(role)}
	if l.Namespace != "" {
		metadata["namespace"] = l.Namespace
	}
	o := object{"apiVersion": apiVersion, "kind": kind, "metadata": metadata}
	if spec != nil {
		o["spec"] = spec
	}
	return o
}

func (m *manifests) add(apiVersion, kind, name, role string, spec object) {
	m.objects = append(m.objects, m.newObject(apiVersion, kind, name, role, spec))
}

// addImmutable adds a ConfigMap or a Secret, and returns its name. The name follows from the content, so
// applying other manifests never changes what a running pod reads.
func (m *manifests) addImmutable(kind, role string, files map[string][]byte) string {
	data := object{}
	for name, content := range files {
		data[name] = base64.StdEncoding.EncodeToString(content)
	}
	name := fmt.Sprintf("%s-%s-%.5x", m.Name, role, sha256.Sum256(fmt.Append(nil, m.ID, data)))
	o := m.newObject("v1", kind, name, role, nil)
	if o["immutable"] = true; kind == "Secret" {
		o["data"] = data
	} else {
		o["binaryData"] = data
	}
	m.objects = append(m.objects, o)
	return name
}

func (l deployment) buildClaimSpec(mode string, gibibytes int64) object {
	spec := object{"accessModes": []string{mode}, "resources": object{"requests": object{"storage": fmt.Sprint(gibibytes, "Gi")}}}
	if l.StorageClass != "" {
		spec["storageClassName"] = l.StorageClass
	}
	return spec
}

// nameClaim returns the name of the claim of a worker, or of a sweep.
func (l deployment) nameClaim(owner string) string { return owner + "-" + l.ID }

// nameNodeSet returns the name of the nodes' StatefulSet and Service.
func (l deployment) nameNodeSet() string { return l.Name + "-node" }

func (l deployment) listNodePods() (nodes []config.Node) {
	for _, id := range l.Plan.Nodes {
		nodes = append(nodes, config.Node{ID: id, Host: id + "." + l.nameNodeSet()})
	}
	return nodes
}

func (m *manifests) addNodes(cluster string) {
	name, files := m.nameNodeSet(), map[string][]byte{}
	for _, owner := range append([]string{launch.OperatorKeys}, m.Plan.Nodes...) {
		m.readKeys(files, owner, owner+".")
	}
	var items []object
	for _, key := range launch.ListSortedKeys(files) {
		items = append(items, object{"key": key, "path": strings.Replace(key, ".", "/", 1)})
	}
	p := m.newPod("node", launch.AddResumeFlag(m.Launch, "coordinator", "--id=$(POD)", "--config="+podConfig, "--cluster="+podCluster,
		"--keys="+podKeys, "--dir="+podState, "--data="+launch.PodData, "--stay", "--job")...)
	p.addEnv(object{"name": "POD", "valueFrom": object{"fieldRef": object{"fieldPath": "metadata.name"}}})
	p.requestResources("250m", m.Needs.NodeMemory, 0)
	p.mountCluster(cluster)
	p.volumes = append(p.volumes, object{"name": "keys", "secret": object{
		"secretName": m.addImmutable("Secret", "keys", files), "defaultMode": 0o440, "items": items,
	}})
	p.mounts = append(p.mounts, object{"name": "keys", "mountPath": podKeys, "subPathExpr": "$(POD)", "readOnly": true},
		object{"name": "keys", "mountPath": podOperatorKeys, "subPath": "operator", "readOnly": true})
	if m.NodesReadData {
		p.mountData()
		p.addSecrets()
	}
	probe := func(path string, period, failures int) object {
		request := object{"path": path, "port": config.DefaultHTTPPort, "scheme": "HTTPS"}
		return object{"httpGet": request, "periodSeconds": period, "failureThreshold": failures}
	}
	p.container["startupProbe"], p.container["livenessProbe"] = probe("/healthz", 1, 300), probe("/healthz", 10, 6)
	p.container["readinessProbe"] = probe("/readyz", 2, 5)
	selector := object{"matchLabels": m.buildLabels("node")}
	p.spec["affinity"] = object{"podAntiAffinity": object{"preferredDuringSchedulingIgnoredDuringExecution": []object{
		{"weight": 100, "podAffinityTerm": object{"topologyKey": "kubernetes.io/hostname", "labelSelector": selector}},
	}}}
	// These two can be changed, so they lack the id: another launch of this name must not redirect them.
	byName := object{runLabel: m.Name, roleLabel: "node"}
	m.add("v1", "Service", name, "node", object{
		"clusterIP": "None", "publishNotReadyAddresses": true, "selector": byName,
		"ports": []object{{"name": "https", "port": config.DefaultHTTPPort}},
	})
	m.add("policy/v1", "PodDisruptionBudget", name, "node", object{"maxUnavailable": 1, "selector": object{"matchLabels": byName}})
	m.addStatefulSet(name, p, len(m.Plan.Nodes), m.Needs.NodeDisk)
}

// addStatefulSet adds pods with a claim each. The id in the selector makes the set refuse other launches.
func (m *manifests) addStatefulSet(name string, p *pod, replicas int, disk int64) {
	p.homeVolume = "home-" + m.ID
	m.add("apps/v1", "StatefulSet", name, p.role, object{
		"serviceName": name, "replicas": replicas, "podManagementPolicy": "Parallel", "minReadySeconds": 3,
		"selector": object{"matchLabels": m.buildLabels(p.role)}, "template": p.buildTemplate(),
		"volumeClaimTemplates": []object{{"metadata": object{"name": p.homeVolume}, "spec": m.buildClaimSpec("ReadWriteOnce", disk)}},
	})
}

// buildJobSpec returns a Job that is complete only if its process says so, and has one pod at a time.
func buildJobSpec(p *pod) object {
	p.spec["restartPolicy"] = "Never"
	template := p.buildTemplate()
	rules := []object{{"action": "Ignore", "onPodConditions": []object{{"type": "DisruptionTarget", "status": "True"}}}}
	for _, name := range p.containerNames { // a rule without a name would match the status with which a sidecar is stopped
		onStatus := func(action string, statuses ...int) object {
			return object{"action": action, "onExitCodes": object{"containerName": name, "operator": "In", "values": statuses}}
		}
		rules = append(rules, onStatus("Ignore", supervise.ExitTerminated), onStatus("FailJob", supervise.ExitPermanent, statusNotStarted))
	}
	return object{
		"backoffLimit": maxWorkerFailures, "podReplacementPolicy": "Failed", "template": template,
		"podFailurePolicy": object{"rules": rules},
	}
}

// statusNotStarted is the exit status of a container that could not be started.
const statusNotStarted = 128

func (m *manifests) addWorker(w config.Worker, cluster string) {
	files := map[string][]byte{}
	m.readKeys(files, w.ID, "")
	args := []string{
		"worker", "--id=" + w.ID, "--config=" + podConfig, "--cluster=" + podCluster, "--keys=" + podKeys, "--dir=" + podState,
		"--data=" + launch.PodData, "--drain=50s", "--job",
	}
	p := m.newPod("worker", append(launch.AddResumeFlag(m.Launch, args...), m.Needs.BuildWorkerFlags(nil)...)...)
	p.addEnv(object{"name": "WEIR_SEND_ERRORS", "value": "true"}) // the image may be of a release without that flag
	p.prepareForTraining()
	if m.Trainer != "" {
		p.limitCores()
	}
	p.mountCluster(cluster)
	secret := m.addImmutable("Secret", "keys", files)
	p.mountVolume("keys", podKeys, true, object{"secret": object{"secretName": secret, "defaultMode": 0o440}})
	p.useClaim(m.nameClaim(w.ID))
	m.addWorkerClaim(w.ID)
	m.add("batch/v1", "Job", w.ID, "worker", buildJobSpec(p))
}

func (m *manifests) addWorkerClaim(id string) {
	m.add("v1", "PersistentVolumeClaim", m.nameClaim(id), "worker", m.buildClaimSpec("ReadWriteOnce", m.Needs.WorkerDisk))
}

// buildSweepArgs returns the command that all shards share, and that prints the table.
func (l deployment) buildSweepArgs() []string {
	return slices.Concat([]string{"sweep", podSweepProject + "/files/" + l.SweepArgs[0]}, l.SweepArgs[1:],
		[]string{"--out=" + podSweep, "--data=" + launch.PodData})
}

// newSweepPod returns a pod with the sweep's shared claim, and its own copy of the project.
func (m *manifests) newSweepPod(role string, args ...string) *pod {
	p := m.newPod(role, args...)
	p.projectDir = podSweepProject
	p.prepareForTraining()
	p.limitCores()
	p.useClaim(m.nameClaim(m.Name))
	return p
}

func (m *manifests) addSweep() {
	args := m.buildSweepArgs()
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "$", "$$") // Kubernetes would expand variables
	}
	job := buildJobSpec(m.newSweepPod("shard", append(args, fmt.Sprintf("--shard=$(JOB_COMPLETION_INDEX)/%d", m.Shards))...))
	job["completionMode"], job["completions"], job["parallelism"] = "Indexed", m.Shards, m.Shards
	job["backoffLimit"] = maxWorkerFailures + m.Shards
	m.add("v1", "PersistentVolumeClaim", m.nameClaim(m.Name), "shard", m.buildClaimSpec("ReadWriteMany", m.Needs.WorkerDisk))
	m.add("batch/v1", "Job", m.Name+"-shard", "shard", job)
}

func (m *manifests) addSite() {
	secret := m.addImmutable("Secret", "invitation", map[string][]byte{invitationFile: m.readFile(invitationFile)})
	p := m.newPod("site", "join", "$(INVITATION)")
	p.projectDir = podService + "/site"
	p.prepareForTraining()
	p.addEnv(object{"name": "WEIR_SERVICE", "value": podService})
	p.addEnv(object{"name": "INVITATION", "valueFrom": object{"secretKeyRef": object{"name": secret, "key": invitationFile}}})
	m.addStatefulSet(m.Name, p, 1, m.Needs.WorkerDisk)
}
