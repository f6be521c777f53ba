"""A Flower app that does not import weir."""
