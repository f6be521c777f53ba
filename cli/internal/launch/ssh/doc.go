// Package ssh runs nodes and workers on machines that ssh reaches.
//
// Hosts starts, inspects and stops the processes, for the backend of weir launch ssh. A launch either gives each machine
// a worker and the first ones a node, or takes the roles from its user's host file.
package ssh
