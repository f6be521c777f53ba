# CO2 against waiting for every round. The authors' code has the constant penalty, and by default does not clip. Both runs of CO2 have
# weir's default outer rate and momentum. docs/papers.md has the table, and co2.yaml more outer steps.
title: CO2 on Fashion-MNIST, 100 rounds of 1 s, each with an upload of 0.8 s
seeds: 3
metric: test_accuracy
columns: [tail_mean, seconds]
runs:
  - {name: waiting, config: ../fashion-co2.yaml, set: [aggregate.kind=fedavg, evaluate.every=4]}
  - {name: co2-constant, config: ../fashion-co2.yaml, set: [outer.penalty=constant, outer.clip=none, evaluate.every=4]}
  - {name: co2, config: ../fashion-co2.yaml, set: [evaluate.every=4]}
