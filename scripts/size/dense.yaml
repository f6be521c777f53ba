# The workload dense-cluster of cputime.py: synchronous rounds without training or compression.
problem: {kind: none, dim: 5000000}
clients: {count: 4, concurrency: 4, speed: {kind: fixed, median: 1ms}, link: {}}
aggregate: {kind: fedavg}
stop: {versions: 16}
evaluate: {every: 16}
