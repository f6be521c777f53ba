# weir's own Adam on the actors' gradients, at every arrival. It needs no rule.
problem:
  kind: program
  command: [python, actor.py]
  dtype: float64
  processes: 1
  args: {env: CartPole-v1, method: gradient}
clients: {count: 8, concurrency: 8, durations: [1, 1.1, 1.3, 1.7, 2.3, 3.1, 4.7, 10]}
local: {lr: 1}
aggregate: {kind: fedasync, max_norm: 0}
outer: {kind: adam, lr: 0.01}
evaluate: {every: 8}
stop: {versions: 400, target: {metric: reward, value: 190}}
