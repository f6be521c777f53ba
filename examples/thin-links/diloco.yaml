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
stop: {rounds: 12}                                  # for each site, on average
evaluate: {every: 100}                              # only the first and the last version

aggregate: {kind: fedavg}
outer: {kind: nesterov, lr: 0.7, momentum: 0.6}
