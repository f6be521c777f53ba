"""The parts of `weir.Joined` and of the callbacks: scripts that keep their own training loop."""
