problem: {kind: program, command: [python, train.py]}
clients: {count: 100}
local: {lr: 0.05}
# With no aggregate section, the default policy applies: adaptive.
stop: {versions: 200}
