problem: {kind: program, command: [python, trainer_private.py], processes: 1}
clients: {count: 1}
privacy: {kind: sample, epsilon: 2, rate: 0.1, rounds: 3}
aggregate: {kind: fedasync}
stop: {versions: 100}
