# Which process of this run is where: made by weir up.
nodes:
  - {id: node-1, host: 127.0.0.1, raft: 13037, nats: 13038, routes: 13039, http: 13040}
workers:
  - {id: worker-1, clients: 0-2}
  - {id: worker-2, clients: 3-5}
