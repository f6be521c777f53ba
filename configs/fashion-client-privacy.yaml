# yaml-language-server: $schema=weir.schema.json
# Client-level differential privacy on Fashion-MNIST: the nodes clip every update, and add correlated noise to every version.
# A simulation shows what the noise costs in accuracy, and protects nothing. docs/privacy.md says what a cluster promises.
#
#   weir data get fashion-mnist
#   weir sim configs/fashion-client-privacy.yaml
#   weir sweep configs/experiments/client-privacy.yaml
seed: 1

problem:
  kind: learn
  dataset: fashion-mnist
  model: {kind: logistic}
  partition: {kind: dirichlet, alpha: 0.5}

clients:
  count: 1000
  concurrency: 100
  speed: {kind: lognormal, median: 1s, sigma: 1}

local: {lr: 0.05, batch: 16, steps: 2}

privacy: {kind: client, epsilon: 2, delta: 1e-5, clip: 0.25, test: public}

aggregate: {kind: fedbuff, size: 50, separation: 14, weights: identical}
outer: {lr: 0.5}

stop: {versions: 140}
evaluate: {every: 20}
