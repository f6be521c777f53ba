# EControl against the error-feedback rules before it: with exact gradients at the rate 1/L, and with batches of 32 at that rate and at
# a tenth of it. The exact runs take most of the time, and are the same for every seed. docs/papers.md has the table.
title: EControl on a9a, ten label-sorted clients, top-1 of 123 coordinates, 2000 steps
seeds: 1
metric: grad_norm
columns: [tail_mean]
runs:
  - {name: uncompressed, config: ../a9a.yaml, over: "local.batch=full,32"}
  - {name: uncompressed, config: ../a9a.yaml, set: [local.batch=32, local.lr=0.063576]}
  - name: ec
    config: ../a9a.yaml
    set: ["compress={kind: topk, k: 1, values: fp32, feedback: ec}"]
    over: local.batch=full,32
  - name: ec
    config: ../a9a.yaml
    set: ["compress={kind: topk, k: 1, values: fp32, feedback: ec}", local.batch=32, local.lr=0.063576]
  - name: ef21
    config: ../a9a.yaml
    set: ["compress={kind: topk, k: 1, values: fp32, feedback: ef21}"]
    over: local.batch=full,32
  - name: ef21
    config: ../a9a.yaml
    set: ["compress={kind: topk, k: 1, values: fp32, feedback: ef21}", local.batch=32, local.lr=0.063576]
  - name: econtrol
    config: ../a9a.yaml
    set: ["compress={kind: topk, k: 1, values: fp32, feedback: econtrol, memory: per-client}"]
    over: local.batch=full,32
  - name: econtrol
    config: ../a9a.yaml
    set: ["compress={kind: topk, k: 1, values: fp32, feedback: econtrol, memory: per-client}", local.batch=32, local.lr=0.063576]
