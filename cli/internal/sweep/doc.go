// Package sweep expands a sweep's file and grid into configs, and simulates them in parallel. It reuses
// the finished runs in the sweep's folder, which several shards may share.
package sweep
