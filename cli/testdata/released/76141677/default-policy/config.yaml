# Values with the mark "default" follow from the others. A changed one counts as chosen.
# The run began under rules 6.
# policy: adaptive (1 update a version, update memory, fresh weight 1); local SGD (4 steps); top-k 10% with EControl; top-k 10% of int8 downloads; HeteRo-Select
# chosen: compress.memory=mean, aggregate.weights=share, staleness.kind=constant, because aggregate.memory is mean
# chosen: aggregate.kind=adaptive, aggregate.memory=mean, because aggregate.kind is unset, and problem.kind trains a model
# chosen: aggregate.size=1, because it is a quarter of clients.concurrency
# chosen: aggregate.fresh=1, because compress.kind is lossy, with an update memory
name: default
seed: 1 # default
problem:
  kind: learn
  dataset: synthetic
  missing: refuse # default
  categories: refuse # default
  task: auto # default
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
    kind: topk
    density: 0.1
    values: int4
    format: int8
aggregate:
  kind: fedbuff # default
  size: 1 # default
  memory: mean # default
  fresh: 1 # default
  step: auto # default
  combine: sum # default
  weights: share # default
  max_norm: 12x # default
  groups: 1 # default
staleness:
  kind: constant # default
outer:
  kind: sgd # default
  lr: 1 # default
  schedule:
    kind: constant # default
selection:
  kind: heteroselect
  weights:
    value: 1 # default
    diversity: 0
    fairness: 0.2 # default
    staleness: 0.2 # default
  combine: additive # default
  value: size-rms # default
  temperature: 0.1 # default
stop:
  versions: 20
evaluate:
  every: 10
  by: worker # default
  split: test # default
checkpoint:
  every: 1ms
coordinator:
  nodes: 3 # default
  checkpoint_every: 10 # default
