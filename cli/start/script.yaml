problem: {kind: program, command: [python, train.py], isolate: true}   # a process for each site
clients: {count: 4, concurrency: 4}

# One budget for the run: the optimiser steps of all sites together. The script's schedule spans it.
stop: {steps: 1200}
evaluate: {every: 2}

# The fastest site takes 30 steps in a round, and the others as many as fit into that time.
local: {steps_by_speed: 30}
