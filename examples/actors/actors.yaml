problem: {kind: program, command: [python, actors.py], args: {lag: 32, baseline: optimal}}
clients: {count: 4, concurrency: 4}
local: {lr: 10}
aggregate: {kind: fedasync, alpha: 1, max_norm: 0}
staleness: {kind: ess}
evaluate: {every: 10}
stop: {versions: 600}
