problem:
  kind: program
  command: [python, actors.py]
  dtype: float64
  processes: 1
  args: {lr: 10, baseline: optimal, scale: ess}
clients: {count: 32, concurrency: 32, speed: {kind: fixed}}    # a staleness of 31 versions
aggregate: {kind: fedasync, combine: program, max_norm: 0}
evaluate: {every: 10}
stop: {versions: 600}
