"""The parts of `weir.prepare`, with which a script keeps its own timeline."""
