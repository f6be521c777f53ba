"""An aggregation rule in Python: the median of every coordinate."""

import numpy as np

import weir

weir.serve(combine=lambda model, updates, state: model + np.median(updates.delta, axis=0))
