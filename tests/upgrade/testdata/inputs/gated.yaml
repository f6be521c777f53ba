# A restarted cluster assigns its open rounds again, at other times and with other seeds. The model of synchronous rounds
# without noise does not depend on that. It does depend on the clients' states, error feedback and the server's momentum.
problem: {kind: program, command: [python, trainer_numpy.py], processes: 1, args: {noise: 0}}
clients: {count: 4, durations: [0.010, 0.013, 0.017, 0.029]}
compress: {kind: topk, density: 0.5, values: fp32, feedback: ec}
aggregate: {kind: fedavg}
outer: {kind: nesterov}
stop: {versions: 30}
