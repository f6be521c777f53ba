"""The programs that weir starts, one for each API. `problem.args` names the model and the habit."""
