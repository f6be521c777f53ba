# yaml-language-server: $schema=weir.schema.json
# The five methods for any model: local SGD, EControl, FedFix, a staleness penalty after CO2's, and HeteRo-Select.
#
#   weir sim thin-links     a built-in model on generated data; weir up runs it on a cluster
#   weir sim thin-links --set 'problem={kind: program, command: [python, train.py]}'     your own trainer
#
# docs/thin-links.md explains the settings. pipeline.yaml has the methods as they were published.
seed: 1

problem:
  kind: learn
  dataset: synthetic
  model: {kind: mlp, hidden: [64]}
  partition: {kind: dirichlet, alpha: 0.3}

clients:
  count: 20
  speed: {kind: lognormal, median: 200ms, sigma: 0.5}
  link: {up: 2Mbit, down: 2Mbit, latency: 20ms}

# Local SGD: a client takes ten steps on its own data before it communicates. The learning rate depends on the model.
local: {lr: 0.05, batch: 32, steps: 10}

stop: {rounds: 25}
evaluate: {every: 10}

# The sections from here on are the same for every model, and for rounds of any length.

# HeteRo-Select decides who trains next, if clients.concurrency is below clients.count.
selection: {kind: heteroselect}

# EControl: a client sends 15% of the coordinates in four bits, and feeds the error back. Versions are compressed too.
compress:
  kind: topk
  density: 0.15
  values: int4
  feedback: econtrol
  down: {kind: topk, density: 0.1, values: int4, format: int8}

# FedFix makes a version at fixed times, which follow the measured rounds. The update memory makes slow clients count too.
aggregate: {kind: fedfix, window: auto, memory: mean}

# An update counts less if the model has moved unusually far since its base version.
staleness: {kind: gap}
