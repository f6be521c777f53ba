"""Local steps under an unchanged script for torchrun: docs/ddp.md."""
