problem: {kind: program, command: [python, train.py]}
clients: {count: 100}
local: {lr: 0.05}
# With no aggregate section, the default policy applies: fedbuff with an update memory.
stop: {versions: 200}
