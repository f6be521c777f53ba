# Accuracy against bytes by feedback rule: ten clients that all take part, Dirichlet .1, top-k 1% with int8 values.
title: Compression to 1% int8, ten clients that all take part, 200 rounds
seeds: 3
metric: test_accuracy
runs:
  - {name: uncompressed, config: ../fashion-compress.yaml}
  - {name: none, config: ../fashion-compress.yaml, set: ["compress={kind: topk, density: 0.01, values: int8, feedback: none}"]}
  - {name: ec, config: ../fashion-compress.yaml, set: ["compress={kind: topk, density: 0.01, values: int8, feedback: ec}"]}
  - {name: ef21m, config: ../fashion-compress.yaml, set: ["compress={kind: topk, density: 0.01, values: int8, feedback: ef21m}"]}
  - {name: econtrol-auto, config: ../fashion-compress.yaml, set: ["compress={kind: topk, density: 0.01, values: int8, feedback: econtrol, memory: per-client}"]}
  - {name: econtrol, config: ../fashion-compress.yaml, set: ["compress={kind: topk, density: 0.01, values: int8, feedback: econtrol, memory: per-client, eta: 0.1}"]}
pictures:
  - file: compression.svg
    title: Accuracy against bytes, ten clients, top-k 1% int8
    against: bytes
