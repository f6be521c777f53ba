# Values with the mark "default" follow from the others. A changed one counts as chosen.
# The run began under rules 8.
# policy: fedbuff (2 updates a version, identical weights); local SGD (4 steps); top-k 10% with EControl; top-k 10% of int8 downloads; gap penalty after CO2; HeteRo-Select
# chosen: aggregate.kind=fedbuff, aggregate.memory=none, because staleness.kind rules out the update memory of the adaptive policy
# chosen: aggregate.size=2, because it is half of clients.concurrency
# chosen: aggregate.weights=identical, because aggregate.kind is fedbuff
name: stored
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
  memory: per-client # default
  budget: 1GB # default
  down:
    kind: topk
    density: 0.1
    values: int4
    format: int8
aggregate:
  kind: fedbuff # default
  size: 2 # default
  memory: none # default
  combine: sum # default
  weights: identical # default
  max_norm: 12x # default
  groups: 1 # default
staleness:
  kind: gap
  a: 0.16666666666666666 # default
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
origin:
  rules: 8
  defaults: [seed, problem.missing, problem.categories, problem.task, problem.model.intercept, problem.class_weights, clients.away, local.optimizer, local.batch, local.start, local.schedule.kind, compress.values, compress.eta, compress.memory, compress.budget, aggregate.kind, aggregate.size, aggregate.memory, aggregate.combine, aggregate.weights, aggregate.max_norm, aggregate.groups, staleness.a, outer.kind, outer.lr, outer.schedule.kind, selection.weights.value, selection.weights.fairness, selection.weights.staleness, selection.combine, selection.value, selection.temperature, evaluate.by, evaluate.split, coordinator.nodes, coordinator.checkpoint_every]
