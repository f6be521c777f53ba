problem:
  kind: program
  command: [python, cifar10.py]
  args: {every: 5}                         # a fifth of all images; 1 takes all
clients: {count: 100, concurrency: 10}
local: {lr: 0.02, batch: 32}
stop: {versions: 120}
evaluate: {every: 4}
