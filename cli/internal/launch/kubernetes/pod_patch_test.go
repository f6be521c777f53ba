package kubernetes

import (
	"fmt"
	"strings"
	"testing"

	"weir/cli/internal/launch"
)

const testPatch = `
metadata: {labels: {team: a, weir/role: mine}}
spec:
  securityContext: {runAsUser: null}
  tolerations: [{key: gpu}]
  containers: [{name: weir, resources: {limits: {cpu: 2}}, env: [{name: USER, value: ada}]}]
`

func buildPatchedReader(patch string) *manifests {
	m := &manifests{deployment: deployment{&launch.Launch{Format: launch.SpecFormat, Spec: launch.Spec{PodPatch: patch}}}}
	m.addReader("w", m.newPod(readerRole, idleArgs...))
	return m
}

func TestAPatchReachesEveryContainer(t *testing.T) {
	m := buildPatchedReader(testPatch)
	got := fmt.Sprint(m.objects)
	for part, want := range map[string]int{
		"limits:map[cpu:2] requests:": 2, "name:USER": 2, "value:ada": 2, "name:HOME": 2, "key:gpu": 1, "team:a": 1, "weir/role:reader": 1,
		"runAsUser": 0, "runAsNonRoot": 1,
	} {
		if m.err != nil || strings.Count(got, part) != want {
			t.Errorf("want %s %d times in %s: %v", part, want, got, m.err)
		}
	}
}

func FuzzPodPatch(f *testing.F) {
	for _, seed := range []string{testPatch, "", "spec: {containers: 1}", "spec: {volumes: [1, {name: []}]}", "metadata: {labels: null}"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, patch string) {
		if m := buildPatchedReader(patch); m.err == nil && !strings.Contains(fmt.Sprint(m.objects), "weir/role:reader") {
			t.Error("the pod has lost its label")
		}
	})
}
