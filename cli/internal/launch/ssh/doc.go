// Package ssh runs nodes and workers on machines that ssh reaches.
//
// Hosts starts, inspects and stops the processes. It serves the backend of weir launch ssh, and Script, which
// has the commands of scripts/cluster.
package ssh
