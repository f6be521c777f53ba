"""What `weir.join` and `weir.prepare` share: the connection, the exchange and the kept state."""
