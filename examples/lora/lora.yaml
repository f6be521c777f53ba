problem:
  kind: program
  command: [python, lora.py]
  args:
    model: sentence-transformers/all-MiniLM-L6-v2   # its name at huggingface.co, or a folder
    tokens: 32                                      # words of an article
    test: 512                                       # articles for evaluation
clients: {count: 10, concurrency: 4}
local: {lr: 0.002, batch: 16, steps: 5}
stop: {versions: 32}
evaluate: {every: 8}
