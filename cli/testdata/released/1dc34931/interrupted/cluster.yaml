# The processes of this run and their addresses, written by weir up.
nodes:
  - {id: node-1, host: 127.0.0.1, raft: 23165, nats: 23166, routes: 23167, http: 23168}
workers:
  - {id: worker-1, clients: 0-2}
  - {id: worker-2, clients: 3-5}
