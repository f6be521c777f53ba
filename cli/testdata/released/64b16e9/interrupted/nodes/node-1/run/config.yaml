# Values with the mark "default" follow from the others. A changed one counts as chosen.
name: stored
seed: 1 # default
problem:
  kind: learn
  dataset: synthetic
  missing: refuse # default
  categories: refuse # default
  model:
    kind: logistic
    intercept: true # default
  partition:
    kind: dirichlet
    alpha: 0.3
  class_weights: equal # default
clients:
  count: 6
  concurrency: 4
  durations: [0.02, 0.03, 0.04, 0.05, 0.07, 0.11]
  away: 10s # default
local:
  optimizer: sgd # default
  lr: 0.05
  batch: 32 # default
  steps: 4
  start: newest # default
  schedule:
    kind: constant # default
compress:
  kind: topk
  density: 0.1
  values: int4 # default
  feedback: econtrol
  eta: auto # default
  memory: mean # default
  budget: 1GB # default
  down:
    kind: identity # default
aggregate:
  kind: fedbuff # default
  size: 1 # default
  memory: mean # default
  fresh: 0.5 # default
  step: auto # default
  combine: sum # default
  weights: share # default
  max_norm: 12x # default
staleness:
  kind: constant # default
outer:
  kind: sgd # default
  lr: 1 # default
  schedule:
    kind: constant # default
selection:
  kind: random # default
stop:
  versions: 60
evaluate:
  every: 10
  by: worker # default
  split: test # default
checkpoint:
  every: 2s # default
coordinator:
  nodes: 3 # default
  checkpoint_every: 10 # default
