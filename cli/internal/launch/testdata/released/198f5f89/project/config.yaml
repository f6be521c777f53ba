# Values with the mark "default" follow from the others. A changed one counts as chosen.
# The run began under rules 9.
# policy: fedfix (a version every median round, unbiased weights); local SGD (1 epoch); gap penalty after CO2
# chosen: aggregate.weights=unbiased, because aggregate.kind is fedfix
name: run
seed: 1 # default
problem:
  kind: learn # default
  dataset: synthetic
  missing: refuse # default
  categories: refuse # default
  task: auto # default
  model:
    kind: mlp # default
    hidden: [64] # default
    activation: relu # default
  partition:
    kind: dirichlet # default
    alpha: 0.5 # default
  class_weights: equal # default
clients:
  count: 100 # default
  concurrency: 10 # default
  speed:
    kind: lognormal # default
    median: 1s # default
    sigma: 1 # default
  away: 10s # default
local:
  optimizer: sgd # default
  lr: 0.05 # default
  batch: 32 # default
  epochs: 1 # default
  start: newest # default
  schedule:
    kind: constant # default
compress:
  kind: identity # default
  feedback: none # default
  down:
    kind: identity # default
    format: plain # default
aggregate:
  kind: fedfix
  window: median # default
  memory: none # default
  combine: sum # default
  weights: unbiased # default
  weight_cap: 10 # default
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
  kind: random # default
stop:
  versions: 100 # default
evaluate:
  every: 5 # default
  by: worker # default
  split: test # default
checkpoint:
  every: 2s # default
coordinator:
  nodes: 3 # default
  checkpoint_every: 10 # default
