problem: {kind: program, command: [python, train.py], isolate: true}   # a process for each site
clients: {count: 4, concurrency: 4, speed: {kind: equal}}   # only a simulation assumes that speed

# One budget for the run: the optimiser steps of all sites together. The script's schedule spans it.
# Take the script's own 1,200 times the root of the sites' total speed, in units of the fastest, and a tenth more to be safe.
stop: {steps: 2640}
evaluate: {every: 2}

# The fastest site takes 30 steps in a round, and the others as many as fit into that time.
# On thin links, a site trains on while its update travels.
local: {steps_by_speed: 30, overlap: auto}
