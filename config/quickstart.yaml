# A first run:
#
#   weir sim quickstart.yaml     simulated on a virtual clock, in a second
#   weir up quickstart.yaml      on a cluster of processes on this machine
#
# A hundred clients train a small network together, each on its own data. The slowest take about a hundred times as long
# for a round as the fastest. Training is asynchronous: every few updates make the next version of the model, together
# with the mean of all clients' last updates. FedAvg instead waits for every client of a round. Compare the two:
#
#   weir sim quickstart.yaml --set aggregate.kind=fedavg
#   weir report runs/quickstart-1 runs/quickstart-2
#
# Every key has a default; the config.yaml in the run's folder lists the values.
seed: 1

problem:
  kind: learn
  dataset: synthetic       # generated; `weir data list` shows real data sets
  model: {kind: mlp, hidden: [64]}
  # Non-IID data: clients have different mixtures of the classes. A smaller alpha makes them more different.
  partition: {kind: dirichlet, alpha: 0.3}

clients:
  count: 100
  concurrency: 20          # clients that train at the same time; when one finishes, another is selected
  speed: {kind: lognormal, median: 200ms, sigma: 1}    # duration of a round; sigma 1 is a wide spread
  link: {up: 10Mbit, down: 50Mbit, latency: 40ms}

local: {lr: 0.1, batch: 8, epochs: 2}                  # one round of training on a client's own data

# The default policy is adaptive: every few updates make a version, together with the mean of all clients' last updates,
# which the server remembers. aggregate.kind also offers published policies: fedavg, fedasync, fedbuff, fedfix and co2.

stop: {time: 40s}          # virtual time in a simulation
evaluate: {every: 1s}      # or a number of versions
