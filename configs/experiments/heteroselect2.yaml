# The MNIST row of HeteRo-Select's repository, with weir's own partition.
title: HeteRo-Select v2 on MNIST, 10 of 100 clients, a fifth of the coordinates
seeds: 5
metric: test_accuracy
runs:
  - {name: heteroselect, config: ../heteroselect2.yaml}
