problem:
  kind: program
  command: [python, news.py]
  processes: 1
  threads: 1
  args:
    model: sentence-transformers/all-MiniLM-L6-v2   # its name at huggingface.co, or a folder
    tokens: 24                                      # of an article
clients: {count: 3}
local: {lr: 0.0002, batch: 16, steps: 6}            # of Adam
stop: {rounds: 20}                                  # for each site, on average
evaluate: {every: 100}                              # only the first and the last version

# The method sections of configs/thin-links.yaml, unchanged.
selection: {kind: heteroselect}
compress:
  kind: topk
  density: 0.15
  values: int4
  feedback: econtrol
  down: {kind: topk, density: 0.1, values: int4, format: int8}
aggregate: {kind: fedfix, window: auto, memory: mean}
staleness: {kind: gap}
