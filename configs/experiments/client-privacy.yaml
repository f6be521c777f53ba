# What client-level privacy costs, with correlated and with independent noise. Fashion-MNIST, Dirichlet .5, 1000 clients, 140
# versions. Independent noise at epsilon 2 needs a smaller outer step.
title: Client-level privacy, correlated against independent noise
seeds: 3
metric: test_accuracy
runs:
  - {name: correlated-2, config: ../fashion-client-privacy.yaml}
  - {name: independent-2, config: ../fashion-client-privacy.yaml, set: [privacy.noise=independent, outer.lr=0.125]}
  - {name: correlated-8, config: ../fashion-client-privacy.yaml, set: [privacy.epsilon=8]}
  - {name: independent-8, config: ../fashion-client-privacy.yaml, set: [privacy.epsilon=8, privacy.noise=independent]}
  - {name: no-privacy, config: ../fashion-client-privacy.yaml, set: ["privacy={kind: none}", aggregate.memory=none, staleness.kind=constant]}
