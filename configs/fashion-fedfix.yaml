# yaml-language-server: $schema=weir.schema.json
# FedFix on the task of fashion-fedavg.yaml: versions are made at fixed times, from whatever has arrived (Fraboni et al. 2023).
# Ten clients work at the same time, as in a round of FedAvg.
#
#   weir sim configs/fashion-fedfix.yaml
#   weir report runs/fashion-fedavg-1 runs/fashion-fedfix-1 --target test_accuracy=0.75
#
# With all clients at work it is several times faster:
#
#   weir sim configs/fashion-fedfix.yaml --set clients.concurrency=100
seed: 1

problem:
  kind: learn
  dataset: fashion-mnist
  model: {kind: mlp, hidden: [128]}
  partition: {kind: dirichlet, alpha: 0.1}

clients:
  count: 100
  concurrency: 10
  speed: {kind: lognormal, median: 1s, sigma: 1}

local: {lr: 0.05, batch: 32, epochs: 1}

aggregate:
  kind: fedfix
  window: median           # the median client's cycle time
  weights: unbiased        # divided by participation: docs/aggregation.md#unbiased-weights

stop: {time: 10m}          # about as long as 100 rounds of fashion-fedavg.yaml
evaluate: {every: 1}
