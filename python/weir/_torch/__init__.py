"""Binds a torch module, also one on several ranks, to weir's parameter vector."""
