package kubernetes

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"weir/cli/internal/launch"
)

// Where a pod has its files. The home folder is its claim.
const (
	podBinary       = "/weir"
	podHome         = "/var/lib/weir"
	podState        = podHome + "/state"
	podProject      = podHome + "/project" // on the claim, so that the files which a trainer writes there last
	podConfig       = podProject + "/config.yaml"
	podSweep        = podHome + "/sweep"
	podService      = podHome + "/service"
	podSweepProject = "/tmp/project" // the shards share their claim
	podCluster      = "/etc/weir/" + launch.ClusterFile
	podKeys         = "/keys"
	podOperatorKeys = "/operator"
	podParts        = "/parts"
	podUser         = 10001
)

// pod builds the spec of a pod that runs weir, within Pod Security "restricted".
type pod struct {
	launch          deployment
	role            string
	parts           []string // the project's ConfigMaps
	projectDir      string   // where the project is unpacked; empty if the pod needs none
	homeVolume      string
	spec, container object
	patch           object
	env             []object
	volumes, mounts []object
	containerNames  []string // of the containers that have been built
	downloadsData   bool
}

func (m *manifests) newPod(role string, args ...string) *pod {
	p := &pod{launch: m.deployment, role: role, parts: m.parts, projectDir: podProject, homeVolume: "home", container: object{"args": args}}
	p.spec = object{
		"automountServiceAccountToken": false, "enableServiceLinks": false, "terminationGracePeriodSeconds": 60,
		"securityContext": object{
			"runAsNonRoot": true, "runAsUser": podUser, "runAsGroup": podUser, "fsGroup": podUser, "fsGroupChangePolicy": "OnRootMismatch",
			"seccompProfile": object{"type": "RuntimeDefault"},
		},
	}
	p.addEnv(object{"name": "HOME", "value": podHome})
	if m.Format > 1 { // PyTorch asks for the user's name, and the image may have no account
		p.addEnv(object{"name": "USER", "value": "weir"})
	}
	patch, err := ParsePodPatch(m.PodPatch)
	p.patch, m.err = patch, errors.Join(m.err, err)
	p.mountVolume("tmp", "/tmp", false, object{"emptyDir": object{}})
	p.requestResources("100m", 128, 0)
	return p
}

func (p *pod) addEnv(variable object) {
	p.env = append(slices.DeleteFunc(p.env, func(old object) bool { return old["name"] == variable["name"] }), variable)
}

// limitCores keeps weir and its trainers from counting the machine's other cores as the pod's.
func (p *pod) limitCores() {
	p.addEnv(object{"name": "GOMAXPROCS", "value": fmt.Sprint(p.launch.Needs.CPUs)})
}

// addSecrets makes a variable of each key of the launch's Secrets.
func (p *pod) addSecrets() {
	for _, name := range p.launch.Secrets {
		p.container["envFrom"] = append(listValues(p.container["envFrom"]), object{"secretRef": object{"name": name}})
	}
}

func (p *pod) mountVolume(name, at string, isReadOnly bool, source object) {
	source["name"] = name
	p.volumes, p.mounts = append(p.volumes, source), append(p.mounts, object{"name": name, "mountPath": at, "readOnly": isReadOnly})
}

func (p *pod) mountCluster(configMap string) {
	p.mountVolume("cluster", path.Dir(podCluster), true, object{"configMap": object{"name": configMap}})
}

func (p *pod) mountData() {
	if claim := p.launch.DataClaim; claim != "" {
		p.mountVolume("data", launch.PodData, true, object{"persistentVolumeClaim": object{"claimName": claim, "readOnly": true}})
	} else if p.downloadsData = p.launch.Download != ""; p.downloadsData {
		p.mountVolume("data", launch.PodData, false, object{"emptyDir": object{}})
	}
}

func (p *pod) useClaim(name string) {
	p.volumes = append(p.volumes, object{"name": p.homeVolume, "persistentVolumeClaim": object{"claimName": name}})
}

func (p *pod) requestResources(cpu string, memoryMiB int64, gpus int) {
	resources := object{"requests": object{"cpu": cpu, "memory": fmt.Sprint(memoryMiB, "Mi")}}
	if gpus > 0 {
		resources["limits"] = object{"nvidia.com/gpu": gpus}
	}
	p.container["resources"] = resources
}

// prepareForTraining gives the pod a worker's resources, and the data.
func (p *pod) prepareForTraining() {
	needs := p.launch.Needs
	p.requestResources(fmt.Sprint(needs.CPUs), needs.WorkerMemory, needs.GPUs)
	p.mountVolume("shm", "/dev/shm", false, object{"emptyDir": object{"medium": "Memory"}}) // a DataLoader outgrows the default of 64 MB
	p.mountData()
	p.addSecrets()
}

// buildContainer adds what all containers of the pod share.
func (p *pod) buildContainer(name string, own object, moreMounts ...object) object {
	c := object{
		"name": name, "image": p.launch.Image, "imagePullPolicy": "IfNotPresent", "command": []string{podBinary}, "env": p.env,
		"workingDir": podHome, "terminationMessagePolicy": "FallbackToLogsOnError",
		"volumeMounts": append(append([]object{{"name": p.homeVolume, "mountPath": podHome}}, p.mounts...), moreMounts...),
		"securityContext": object{
			"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": object{"drop": []string{"ALL"}},
		},
	}
	maps.Copy(c, own)
	p.containerNames = append(p.containerNames, name)
	return c
}

// buildSpec returns the finished spec.
func (p *pod) buildSpec() object {
	for _, variable := range p.launch.Env {
		name, value, _ := strings.Cut(variable, "=")
		p.addEnv(object{"name": name, "value": strings.ReplaceAll(value, "$", "$$")}) // Kubernetes would expand variables
	}
	var inits []object
	addInit := func(name string, args []string, mounts ...object) {
		inits = append(inits, p.buildContainer(name, object{"args": args, "resources": p.container["resources"]}, mounts...))
	}
	if p.projectDir != "" && p.launch.IsUploaded {
		addInit(unpackContainer, []string{"launch", "step", "await", p.projectDir, "--digest=" + p.launch.UpdateDigest})
	} else if p.projectDir != "" {
		var sources []object
		for _, name := range p.parts {
			sources = append(sources, object{"configMap": object{"name": name}})
		}
		p.volumes = append(p.volumes, object{"name": "parts", "projected": object{"sources": sources}})
		addInit(unpackContainer, []string{"launch", "step", "unpack", podParts, p.projectDir},
			object{"name": "parts", "mountPath": podParts})
	}
	if p.downloadsData {
		addInit(downloadContainer, []string{"data", "get", p.launch.Download, "--data=" + launch.PodData})
	}
	if len(inits) > 0 {
		p.spec["initContainers"] = inits
	}
	p.spec["containers"], p.spec["volumes"] = []object{p.buildContainer(mainContainer, p.container)}, p.volumes
	return p.spec
}

// The names of weir's containers.
const (
	mainContainer     = "weir"
	unpackContainer   = "unpack" // an init container that provides the project
	downloadContainer = "download"
)

func (p *pod) buildTemplate() object {
	return applyPodPatch(object{"metadata": object{"labels": p.launch.buildLabels(p.role)}, "spec": p.buildSpec()}, p.patch)
}
