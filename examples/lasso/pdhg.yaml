problem: {kind: program, command: [python, pdhg.py], dtype: float64, processes: 1, args: {sigma: 0.7}}
clients: {count: 8, concurrency: 8, durations: [1, 1.1, 1.3, 1.7, 2.3, 3.1, 4.7, 10]}
aggregate: {kind: fedavg, combine: program, max_norm: 0}    # every update must count
evaluate: {every: 1}
stop: {versions: 100}
