# ../pipeline.yaml on Fashion-MNIST, with each method removed in turn. Nothing was tuned on this data set. A client with one local
# step computes for a tenth of the time.
title: Five methods together, and each removed in turn, 30 s of virtual time
seeds: 5
target: 0.75
metric: test_accuracy
runs:
  - name: all-five
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 30s, versions: 0}", evaluate.every=500ms]
  - name: no-local-steps
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 30s, versions: 0}", evaluate.every=500ms,
          local.steps=1, clients.speed.median=20ms]
  - name: no-econtrol
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 30s, versions: 0}", evaluate.every=500ms,
          compress.feedback=none]
  - name: no-compression
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 30s, versions: 0}", evaluate.every=500ms,
          "compress={kind: identity, feedback: none}"]
  - name: no-fedfix
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 30s, versions: 0}", evaluate.every=500ms,
          "aggregate={kind: fedavg, weights: share}"]
  - name: no-penalty
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 30s, versions: 0}", evaluate.every=500ms,
          staleness.kind=constant]
  - name: no-heteroselect
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 30s, versions: 0}", evaluate.every=500ms,
          selection.kind=random]
