# DP-SGD at each of five sites. The test images are public, so versions may be evaluated on them.
problem: {kind: program, command: [python, train.py], processes: 1, threads: 1}
clients: {count: 5}
privacy: {kind: sample, epsilon: 2, delta: 1e-5, clip: 1, rate: 0.02, rounds: 30, test: public}
local: {steps: 10, lr: 1}
evaluate: {every: 5}
