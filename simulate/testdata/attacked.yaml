# Nine clients with skewed data, of which three send what they should not.
problem: {kind: learn, dataset: synthetic, model: {kind: mlp, hidden: [32]}, partition: {kind: dirichlet, alpha: 0.5}}
clients: {count: 9, concurrency: 9, speed: {kind: lognormal, sigma: 0.7, median: 1s}}
local: {lr: 0.1, batch: 32, epochs: 1}
aggregate: {max_norm: 12x} # the default of clusters
stop: {time: 120s}
evaluate: {every: 4}
