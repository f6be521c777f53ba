package launch

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// kubernetesPlace is where a command has first started or found a launch.
type kubernetesPlace struct {
	Kubeconfig         []string // the files of KUBECONFIG; empty for kubectl's default
	Context, Namespace string
}

// runKubectl calls kubectl for the recorded place, or for that of this shell if there is none yet.
func (k *kubernetes) runKubectl(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	submitted, err := k.readSubmission()
	if err != nil {
		return err
	}
	env, place := os.Environ(), cmp.Or(submitted.Kubernetes, &kubernetesPlace{Namespace: k.Namespace})
	if submitted.Kubernetes != nil && place.hasKubeconfig() {
		env = append(env, "KUBECONFIG="+strings.Join(place.Kubeconfig, string(filepath.ListSeparator)))
	}
	if place.Context != "" {
		args = append([]string{"--context=" + place.Context}, args...)
	}
	if place.Namespace != "" {
		args = append([]string{"--namespace=" + place.Namespace}, args...)
	}
	return runProgramWithEnv(ctx, env, in, out, "kubectl", args...)
}

// hasKubeconfig is false if the launch's folder has moved to another machine.
func (p *kubernetesPlace) hasKubeconfig() bool {
	files := p.Kubeconfig
	if home, err := os.UserHomeDir(); len(files) == 0 && err == nil {
		files = []string{filepath.Join(home, ".kube", "config")}
	}
	for _, file := range files {
		if _, err := os.Stat(file); err == nil {
			return true
		}
	}
	return false
}

// readPlace returns the place that runKubectl addresses. Inside a pod, kubectl has no context.
func (k *kubernetes) readPlace(ctx context.Context) (p kubernetesPlace) {
	if submitted, err := k.readSubmission(); err == nil && submitted.Kubernetes != nil {
		return *submitted.Kubernetes
	}
	var out bytes.Buffer
	if k.runKubectl(ctx, nil, &out, "config", "view", "--minify", "--output=jsonpath={..namespace} {.current-context}") == nil {
		p.Namespace, p.Context, _ = strings.Cut(out.String(), " ")
	}
	p.Namespace = cmp.Or(k.Namespace, p.Namespace, "default")
	for _, file := range filepath.SplitList(os.Getenv("KUBECONFIG")) {
		if path, err := filepath.Abs(file); err == nil && file != "" {
			p.Kubeconfig = append(p.Kubeconfig, path)
		}
	}
	return p
}

func (p kubernetesPlace) String() string {
	return fmt.Sprintf("namespace %s of context %q", p.Namespace, p.Context)
}

// locateLaunch records where the launch's objects are, unless that is known. The manifests may have been
// applied to any namespace.
func (k *kubernetes) locateLaunch(ctx context.Context) error {
	if k.hasSubmission() {
		return nil
	}
	const kinds = "statefulsets,jobs,persistentvolumeclaims"
	found, err := k.listItems(ctx, kinds, k.buildSelector(""))
	if err == nil && len(found) == 0 && k.Namespace == "" && k.Kind != KubernetesSite { // all sites have the same id
		found, _ = k.listItems(ctx, kinds, k.buildSelector(""), "--all-namespaces") // few users may do that
	}
	if len(found) == 0 {
		return err
	}
	place := k.readPlace(ctx)
	place.Namespace = found[0].Metadata.Namespace
	return k.saveSubmission(submission{Kubernetes: &place})
}
