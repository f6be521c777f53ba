"""The trainer's side of trainer/PROTOCOL.md: channels, messages, and the calls of a `Trainer`."""
