# yaml-language-server: $schema=weir.schema.json
# Fine-tuning on a few unequal machines that share one data set, over thin links.
#
#   weir sim fine-tune     a built-in model on generated data; weir up runs it on a cluster
#
# docs/few-machines.md explains the settings, and how a script uses them. few-sites.yaml is for sites with their own data.
seed: 1

problem:
  kind: learn
  dataset: synthetic
  model: {kind: mlp, hidden: [64]}
  partition: {kind: iid}

clients:
  count: 4
  speed: {kind: lognormal, median: 2s, sigma: 0.7}
  link: {up: 2Mbit, down: 2Mbit, latency: 20ms}

# One budget for the run: the optimiser steps of all machines together. The learning rate warms up and decays over it.
stop: {steps: 1600}
evaluate: {every: 5}

# The fastest machine takes 30 steps in a round, and the others as many as fit into that time.
local: {lr: 0.1, batch: 32, steps_by_speed: 30, schedule: {kind: budget}}

# The sections from here on are the same for every model, and for rounds of any length.

# A machine sends 30% of the coordinates in two bits, and feeds the error back. Versions are compressed too.
compress:
  kind: topk
  density: 0.3
  values: int2
  feedback: ec
  down: {kind: topk, density: 0.2, values: int2, format: int8}

# Rounds take equally long, so synchronous averaging makes nobody wait.
aggregate: {kind: fedavg, memory: none}
