# Fifty clients with skewed data, of which a test makes ten attack.
problem: {kind: learn, dataset: fashion-mnist, model: {kind: logistic}, partition: {kind: dirichlet, alpha: 0.5}}
clients: {count: 50, concurrency: 25, speed: {kind: lognormal, median: 1s, sigma: 1}}
local: {lr: 0.02, batch: 16, steps: 4}
aggregate: {kind: fedbuff, size: 10, combine: clip}
stop: {time: 60s}
evaluate: {every: 1000000} # only the final model counts
