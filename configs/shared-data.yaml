# yaml-language-server: $schema=weir.schema.json
# A few machines that share one data set reach one machine's loss sooner.
#
#   weir sim shared-data     a built-in model on generated data; weir up runs it on a cluster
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
  concurrency: 0   # all
  speed: {kind: lognormal, median: 2s, sigma: 0.3}
  link: {up: 2Mbit, down: 2Mbit, latency: 20ms}

# One budget for the run: the optimiser steps of all machines together. The learning rate warms up and decays over it.
# Take one machine's steps times the root of the total speed: twice as many for four equal machines.
stop: {steps: 2400}
evaluate: {every: 5}

# The fastest machine takes 30 steps in a round, and the others as many as fit into that time.
# On thin links, a script that calls weir.join trains on while its update travels.
local: {lr: 0.1, batch: 32, steps_by_speed: 30, overlap: auto, schedule: {kind: budget}}

# The sections from here on are the same for every model, and for rounds of any length.

# Half of the coordinates travel, in two bits each, and the error is fed back. Fewer would delay the steps, and cancel the momentum.
compress:
  kind: topk
  density: 0.5
  values: int2
  feedback: ec
  down: {kind: topk, density: 0.5, values: int2, format: int8}

# Rounds take equally long, so synchronous averaging makes nobody wait. An update counts by its steps.
aggregate: {kind: fedavg, memory: none, weights: steps}

# Averaging removes noise, but moves the model no further than one machine would. Momentum makes up the distance.
outer: {kind: pooled}
