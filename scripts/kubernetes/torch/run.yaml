# The run of the image that the Containerfile beside this builds. Only workers start the trainer.
problem: {kind: program, command: [python, /app/train.py], processes: 1}
clients: {count: 100} # as in cluster.yaml
local: {lr: 0.05}
stop: {versions: 200}
