package kubernetes

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"weir/cli/internal/launch"
)

// uploadProject sends a project that is too large for manifests to the pods that wait for it. It returns
// its failures as notes, since the next poll tries again.
func (k *backend) uploadProject(ctx context.Context, o observation) (notes []string) {
	for _, p := range o.selectItems("Pod") {
		if !k.IsUploaded || !isAwaitingProject(p) {
			continue
		}
		err := k.uploadToPod(ctx, p.Metadata.Name)
		if err != nil && time.Since(p.Metadata.Created) > launch.MaxSilence { // the container ends as soon as it has the project
			notes = append(notes, fmt.Sprintf("uploading the project to %s: %v", p.Metadata.Name, err))
		}
	}
	return notes
}

func isAwaitingProject(p item) bool {
	return p.findState(unpackContainer).Running != nil && !p.isLost(time.Now())
}

// uploadToPod sends the project for as long as the pod waits for it. kubectl exec has no timeout for input that
// nobody reads, and a fixed one would cut off a large project on a thin link.
func (k *backend) uploadToPod(ctx context.Context, pod string) error {
	upload, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		for launch.AwaitDelay(upload, launch.MaxWaitInterval) == nil {
			found, err := k.listItems(upload, "pods", "--field-selector=metadata.name="+pod)
			if err == nil && !slices.ContainsFunc(found, isAwaitingProject) {
				cancel()
			}
		}
	})
	err := launch.PipeData(launch.CopyFile(k.JoinPath(launch.ProjectFile)), func(r io.Reader) error {
		return k.runKubectl(upload, r, nil, "exec", pod, "--container="+unpackContainer, "--stdin", "--", podBinary,
			"launch", "step", "install", podProject)
	})
	if upload.Err() != nil {
		return ctx.Err()
	}
	return err
}
