# The processes of this run and their addresses, written by weir up.
nodes:
  - {id: node-1, host: 127.0.0.1, raft: 31241, nats: 31242, routes: 31243, http: 31244}
workers:
  - {id: worker-1, clients: 0-1}
  - {id: worker-2, clients: 2-3}
