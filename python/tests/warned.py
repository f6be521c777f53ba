"""Reads the warnings of a trainer."""

from weir._protocol.notices import take_findings


def take_warnings():
    """Returns the texts of the warnings in this process since the last call, one in each line."""
    return list_texts({"findings": take_findings()})


def list_texts(message):
    """Returns the texts of a message's findings, one in each line."""
    return "\n".join(finding["text"] for finding in message.get("findings", ()))
