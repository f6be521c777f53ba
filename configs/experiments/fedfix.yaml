# FedFix against synchronous and asynchronous FedAvg, with the paper's unbiased weights. Each learning rate is the best of a grid, on
# validation data. docs/papers.md has the table.
title: FedFix on MNIST, twenty clients with rounds of 0.2 to 1 s, 50 s of virtual time
seeds: 5
metric: loss
columns: [tail_mean, final, versions]
runs:
  - {name: synchronous, config: ../fedfix.yaml, set: ["aggregate={kind: fedavg, weights: share}"]}
  - {name: asynchronous, config: ../fedfix.yaml, set: ["aggregate={kind: fedasync, alpha: 1, weights: unbiased}", local.lr=0.0003]}
  - {name: fedfix-0.5s, config: ../fedfix.yaml}
  - {name: fedfix-0.2s, config: ../fedfix.yaml, set: [aggregate.window=200ms, local.lr=0.01]}
