// Package keys creates and loads the credentials with which the processes of a cluster authenticate
// to each other.
//
// A run has its own certificate authority (CA). Each key folder is copied to its owner's machine:
//
//	authority/  ca.pem ca.key users.json                 stays where it was created
//	NODE/       ca.pem identity.json nats.seed node.pem node.key users.json
//	WORKER/     ca.pem identity.json nats.seed
//	operator/   ca.pem identity.json nats.seed http.token
//
// Only nodes have certificates. Raft, HTTP and the NATS servers of other nodes accept a process as
// a node if its certificate is signed by the CA and listed in users.json. Every process verifies
// the certificate of the node that it connects to. People and processes authenticate to NATS with
// an nkey (Ed25519), whose private key is nats.seed. The operator sends http.token over HTTP.
//
// users.json is the allowlist on each node. It holds a public key or a hash of each user's
// credentials. Nodes reload it while they run, so a user that is removed from it loses access. An
// allowlist fails safe: if an update does not arrive, a new worker has to wait, whereas with a
// revocation list a removed worker would keep its access. The list has no permissions: they follow
// from the role (package transport).
package keys

import (
	"time"

	"weir/config"
)

// Role decides what a user may do in a run.
type Role string

// The roles.
const (
	Node     Role = "node"     // coordinates the run
	Worker   Role = "worker"   // sends the updates of its clients
	Operator Role = "operator" // sends commands to the leader
)

// User is an entry of users.json.
type User struct {
	Name    string           `json:"name"`
	Role    Role             `json:"role"`
	Key     string           `json:"key"`              // public nkey
	Clients config.ClientIDs `json:"clients,omitzero"` // the clients that a worker hosts

	Certificate string `json:"certificate,omitempty"` // for a node: the SHA-256 of its certificate's public key
	Token       string `json:"token,omitempty"`       // for an operator: the SHA-256 of its token
}

// Names of the folders and files that hold keys.
const (
	authorityFolder = "authority"
	operatorName    = "operator"

	caCertFile   = "ca.pem"
	caKeyFile    = "ca.key"
	nodeCertFile = "node.pem"
	nodeKeyFile  = "node.key"
	seedFile     = "nats.seed"
	identityFile = "identity.json"
	usersFile    = "users.json"
	tokenFile    = "http.token"
)

const (
	caLifetime   = 10 * 365 * 24 * time.Hour
	maxClockSkew = time.Hour // certificates are backdated by this much
)
