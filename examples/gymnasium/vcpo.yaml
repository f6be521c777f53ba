# The actors send their episodes, and the learner weighs them by importance ratios.
problem:
  kind: program
  command: [python, actor.py]
  dtype: float64
  processes: 1
  args: {env: CartPole-v1, method: vcpo, step: 0.3}
clients: {count: 8, concurrency: 8, durations: [1, 1.1, 1.3, 1.7, 2.3, 3.1, 4.7, 10]}
aggregate: {kind: fedbuff, size: 2, combine: program, max_norm: 0}
evaluate: {every: 4}
stop: {versions: 200, target: {metric: reward, value: 190}}
