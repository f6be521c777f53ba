# yaml-language-server: $schema=weir.schema.json
# The five methods for two to ten sites that have their own data, and unequal speeds.
#
#   weir sim few-sites     a built-in model on generated data; weir up runs it on a cluster
#   weir sim few-sites --set 'problem={kind: program, command: [python, train.py]}'     your own trainer
#
# docs/few-machines.md explains the settings. thin-links.yaml is for many clients, and shared-data.yaml for a shared data set.
seed: 1

problem:
  kind: learn
  dataset: synthetic
  model: {kind: mlp, hidden: [64]}
  partition: {kind: dirichlet, alpha: 0.3}

clients:
  count: 5
  speed: {kind: lognormal, median: 200ms, sigma: 1}
  link: {up: 2Mbit, down: 2Mbit, latency: 20ms}

stop: {rounds: 40}
evaluate: {every: 10}

# Local SGD: a site takes ten steps before it communicates, and a slow site fewer. The learning rate depends on the model.
local: {lr: 0.05, batch: 32, steps: 10, shorten_slow_rounds: true}

# The sections from here on are the same for every model, and for rounds of any length.

# HeteRo-Select decides who trains next, if clients.concurrency is below clients.count. Its diversity term would cost
# each worker a copy of the model.
selection: {kind: heteroselect, weights: {diversity: 0}}

# EControl: a site sends 30% of the coordinates in two bits, and feeds the error back. Versions are compressed too.
compress:
  kind: topk
  density: 0.3
  values: int2
  feedback: econtrol
  down: {kind: topk, density: 0.2, values: int2, format: int8}

# FedFix makes a version at fixed times. The update memory makes slow sites count, and its step is at most twice FedAvg's.
aggregate: {kind: fedfix, window: auto, memory: mean, scale: 2}

# An update counts less if the model has moved unusually far since its base version.
staleness: {kind: gap}
