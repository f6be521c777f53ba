# A worked example of docs/aggregation.md: three clients,
# f_i = (theta - c_i)^2 / 2, one local step of rate 1/10.
problem: {kind: quadratic, file: worked.json}
clients: {durations: [1, 0.6, 0.2]}
local: {lr: 0.1, steps: 1, batch: full}
aggregate: {kind: fedavg, weights: unbiased}
evaluate: {every: 1000000}
