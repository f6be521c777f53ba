# Values with the mark "default" follow from the others. A changed one counts as chosen.
# The run began under rules 8.
# policy: fedfix (a window that follows the rounds, update memory, fresh weight 0.75); local SGD (100 steps, fewer for slow clients); selection by data size
# chosen: compress.feedback=ef21, compress.memory=mean, aggregate.weights=share, staleness.kind=constant, because aggregate.memory is mean
# chosen: aggregate.fresh=0.75, because clients.concurrency covers over a quarter of the clients
# chosen: selection.kind=size, because aggregate.memory is mean, and clients take turns
# chosen: stop.versions=0, because stop.steps ends the run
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
  lr: 0.1
  batch: 32 # default
  steps: 100
  start: newest # default
  schedule:
    kind: budget
    warmup_ratio: 0.05 # default
    decay: cosine # default
  shorten_slow_rounds: true
compress:
  kind: identity # default
  feedback: ef21 # default
  memory: mean # default
  budget: 1GB # default
  down:
    kind: identity # default
    format: plain # default
aggregate:
  kind: fedfix
  window: auto
  memory: mean
  fresh: 0.75 # default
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
  kind: size # default
stop:
  versions: 0 # default
  steps: 8000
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
  defaults: [seed, problem.missing, problem.categories, problem.task, problem.model.intercept, problem.class_weights, clients.away, local.optimizer, local.batch, local.start, local.schedule.warmup_ratio, local.schedule.decay, compress.kind, compress.feedback, compress.memory, compress.budget, compress.down.kind, compress.down.format, aggregate.fresh, aggregate.step, aggregate.combine, aggregate.weights, aggregate.max_norm, aggregate.groups, staleness.kind, outer.kind, outer.lr, outer.schedule.kind, selection.kind, stop.versions, evaluate.by, evaluate.split, coordinator.nodes, coordinator.checkpoint_every]
