problem: {kind: program, command: [python, spirals.py]}
clients: {count: 20, concurrency: 10}
local: {lr: 0.3, batch: 20, epochs: 5}
stop: {versions: 375}
evaluate: {every: 20}
