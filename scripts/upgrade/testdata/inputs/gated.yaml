problem: {kind: program, command: [python, trainer_numpy.py], processes: 1}
clients: {count: 4, durations: [0.010, 0.013, 0.017, 0.029]}
compress: {kind: topk, density: 0.5}
aggregate: {kind: fedbuff, size: 3}
stop: {versions: 40}
