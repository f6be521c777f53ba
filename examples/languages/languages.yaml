problem: {kind: program, command: [python, trainer.py], dtype: float64}
clients: {count: 10, concurrency: 5, speed: {kind: lognormal, median: 100ms}}
local: {lr: 2, epochs: 10}
stop: {versions: 1000}
