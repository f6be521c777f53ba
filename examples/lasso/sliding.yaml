problem: {kind: program, command: [python, sliding.py], dtype: float64, processes: 1}
clients: {count: 8, concurrency: 8, durations: [1, 1.1, 1.3, 1.7, 2.3, 3.1, 4.7, 10]}
aggregate: {kind: fedavg, combine: program, max_norm: 0}
evaluate: {every: 1}
stop: {versions: 50}
