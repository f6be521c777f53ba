package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"

	"weir/cli/internal/launch"
)

// runKubectl calls kubectl for the recorded place, or for that of this shell if there is none yet.
func (k *backend) runKubectl(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	submitted, err := k.ReadSubmission()
	if err != nil {
		return err
	}
	env, place := os.Environ(), cmp.Or(submitted.Kubernetes, &launch.KubernetesPlace{Namespace: k.Namespace})
	if submitted.Kubernetes != nil && place.HasKubeconfig() {
		env = append(env, "KUBECONFIG="+strings.Join(place.Kubeconfig, string(filepath.ListSeparator)))
	}
	if place.Context != "" {
		args = append([]string{"--context=" + place.Context}, args...)
	}
	if place.Namespace != "" {
		args = append([]string{"--namespace=" + place.Namespace}, args...)
	}
	return k.run(ctx, env, in, out, "kubectl", args...)
}

// readPlace returns the place that runKubectl addresses. Inside a pod, kubectl has no context.
func (k *backend) readPlace(ctx context.Context) (p launch.KubernetesPlace) {
	if submitted, err := k.ReadSubmission(); err == nil && submitted.Kubernetes != nil {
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

// locateLaunch records where the launch's objects are, unless that is known. The manifests may have been
// applied to any namespace.
func (k *backend) locateLaunch(ctx context.Context) error {
	if k.HasSubmission() {
		return nil
	}
	const kinds = "statefulsets,jobs,persistentvolumeclaims"
	found, err := k.listItems(ctx, kinds, k.buildSelector(""))
	if err == nil && len(found) == 0 && k.Namespace == "" && k.Kind != launch.KubernetesSite { // all sites have the same id
		found, _ = k.listItems(ctx, kinds, k.buildSelector(""), "--all-namespaces") // few users may do that
	}
	if len(found) == 0 {
		return err
	}
	place := k.readPlace(ctx)
	place.Namespace = found[0].Metadata.Namespace
	return k.SaveSubmission(launch.Submission{Kubernetes: &place})
}
