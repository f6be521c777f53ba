# Four sites of two ranks, for thin links and unequal speeds.
problem:
  kind: program
  command: [torchrun, --standalone, --local-addr=127.0.0.1, --nproc-per-node=2, sites.py]
  isolate: true
  args: {width: 32, layers: 2, batch: 4}          # 31,745 parameters; the batch of one rank
clients: {count: 4}
local:
  lr: 0.003                                       # of AdamW
  steps_by_speed: 24                              # slower sites take fewer, so nobody waits for them
  overlap: 9                                      # steps while the update travels
compress: {kind: quant, values: int8, feedback: ec, down: {kind: quant, values: int8}}
aggregate: {kind: fedavg}
outer: {kind: nesterov, lr: 0.7, momentum: 0.7}
stop: {versions: 15}
evaluate: {every: 5}
