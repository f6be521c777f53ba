# Equal actors play one episode a round, so a round takes as long as the pole stays up.
problem:
  kind: program
  command: [python, actor.py]
  dtype: float64
  processes: 1
  args: {env: CartPole-v1, method: episode}
clients: {count: 8, concurrency: 8, speed: {kind: fixed, median: 1s, samples: 200}}
local: {lr: 1}
aggregate: {kind: fedasync, max_norm: 0}
outer: {kind: adam, lr: 0.01}
evaluate: {every: 8}
stop: {versions: 200}
