# DiLoCo with overlap, on links where an exchange takes half as long as a round.
problem:
  kind: program
  command: [python, sites.py]
  isolate: true
  args: {width: 32, layers: 2, batch: 8}
clients:
  count: 4
  concurrency: 4
  speed: {kind: fixed, median: 4s}                # of a round
  link: {up: 1.02Mbit, down: 1.02Mbit}            # 1 s for the model
local: {lr: 0.003, steps: 32, overlap: 16}
aggregate: {kind: fedavg}
outer: {kind: nesterov, lr: 0.7, momentum: 0.9}
stop: {versions: 30}
evaluate: {every: 10}
