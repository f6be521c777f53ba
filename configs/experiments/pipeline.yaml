# ../pipeline.yaml on Fashion-MNIST, with each method removed in turn. The learning rate and the window are those of
# pipeline-baselines.yaml. A client with one local step computes for a tenth of the time.
title: Five methods together, and each removed in turn, 20 s of virtual time
seeds: 5
target: 0.78
metric: test_accuracy
columns: [seconds_to_target, tail_mean, bytes_up, bytes_down]
runs:
  - name: all-five
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms]
  - name: no-local-steps
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms,
          local.steps=1, clients.speed.median=20ms]
  - name: no-econtrol
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms,
          compress.feedback=none]
  - name: plain-ec
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms,
          compress.feedback=ec]
  - name: no-fedfix
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms,
          "aggregate={kind: fedavg, weights: share}"]
  - name: no-penalty
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms,
          staleness.kind=constant]
  - name: no-penalty-half-rate
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms,
          staleness.kind=constant, local.lr=0.05]
  - name: no-heteroselect
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms,
          selection.kind=random]
  - name: dense-downloads
    config: ../pipeline.yaml
    set: [problem.dataset=fashion-mnist, problem.partition.alpha=0.1, "stop={time: 20s, versions: 0}", evaluate.every=500ms,
          "compress.down={kind: identity, format: plain}"]
