# As cifar10.yaml, in synchronous rounds: plain.py repeats this run without weir.
problem:
  kind: program
  command: [python, cifar10.py]
  args: {every: 5}                         # a fifth of all images; 1 takes all
clients: {count: 100, concurrency: 10}
local: {lr: 0.02, batch: 32}
aggregate: {kind: fedavg, weights: share}
stop: {versions: 60}
evaluate: {every: 2}
