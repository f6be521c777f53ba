# N-PG-IGT at every arrival.
problem:
  kind: program
  command: [python, actor.py]
  dtype: float64
  processes: 1
  args: {env: CartPole-v1, method: nigt, eta: 0.1, step: 0.033}
clients: {count: 8, concurrency: 8, durations: [1, 1.1, 1.3, 1.7, 2.3, 3.1, 4.7, 10]}
local: {lr: 1}                                    # an update is the gradient itself
# A round in which the pole falls has a far larger gradient than the others: no norm bound.
aggregate: {kind: fedasync, combine: program, max_norm: 0}
evaluate: {every: 8}
stop: {versions: 400, target: {metric: reward, value: 190}}
