# Values with the mark "default" follow from the others. A changed one counts as chosen.
# The run began under rules 9.
# policy: fedavg (steps weights); local SGD (up to 8 steps, by speed); top-k 50% with error feedback; top-k 50% of int8 downloads; pooled momentum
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
    kind: iid
  class_weights: equal # default
clients:
  count: 4
  concurrency: 0
  durations: [0.02, 0.03, 0.04, 0.07]
  away: 10s # default
local:
  optimizer: sgd # default
  lr: 0.05
  batch: 32 # default
  steps_by_speed: 8
  start: newest # default
  schedule:
    kind: constant # default
compress:
  kind: topk
  density: 0.5
  values: int2
  feedback: ec
  beta: 1 # default
  down:
    kind: topk
    density: 0.5
    values: int2
    format: int8
aggregate:
  kind: fedavg
  memory: none
  combine: sum # default
  weights: steps
  max_norm: 12x # default
  groups: 1 # default
staleness:
  kind: constant # default
outer:
  kind: pooled
  schedule:
    kind: constant # default
selection:
  kind: random # default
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
  rules: 9
  defaults: [seed, problem.missing, problem.categories, problem.task, problem.model.intercept, problem.class_weights, clients.away, local.optimizer, local.batch, local.start, local.schedule.kind, compress.beta, aggregate.combine, aggregate.max_norm, aggregate.groups, staleness.kind, outer.schedule.kind, selection.kind, evaluate.by, evaluate.split, coordinator.nodes, coordinator.checkpoint_every]
