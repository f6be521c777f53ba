"""The conformance suite: a model that people train comes out right, or is refused by name.

A cell is one run of the real program: a model, a habit of its author, an API, a command, a policy,
a compressor and an outer optimiser (`matrix`). `oracle` judges the saved model, and the files that
the scripts save, in a process that does not import weir. Only `programs` imports weir.
"""
