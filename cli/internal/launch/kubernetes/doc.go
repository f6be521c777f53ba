// Package kubernetes writes the manifests of a run, a sweep or a site, and controls them through kubectl.
//
// Nodes are a StatefulSet, and each worker is a Job. Each process keeps its state on a claim of its own.
package kubernetes
