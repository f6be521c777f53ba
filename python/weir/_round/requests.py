"""Answers weir's requests while a joined script waits between its rounds."""

from __future__ import annotations

from typing import Any

from weir._protocol.connection import Connection, Handler, dispatch
from weir._round.ending import Ending
from weir._round.evaluation import Evaluator
from weir.trainer import Report


class Requests:
    """Owns the slots of the shared memory, and serves every request except a round."""

    def __init__(self, connection: Connection, evaluator: Evaluator, ending: Ending) -> None:
        self.slot = 0
        """The slot of the last round or of the final model, which an error is reported for."""
        self.exportable: Any = None
        """The model whose `save_pretrained` exports the result, if a callback knows it."""
        self.tokenizer: Any = None
        self.final_version = 0
        self._connection, self._evaluator, self._ending = connection, evaluator, ending
        self._ranks, self._module = evaluator.ranks, evaluator.module
        self._slots: list[Any] = []

    @property
    def tensors(self) -> Any:
        """The model's tensors in `slot`."""
        return self._slots[self.slot]

    def get_tensors(self, slot: int) -> Any:
        """Returns the model's tensors in another slot."""
        return self._slots[slot]

    def wait_for_round(
        self, *, declines: bool, validates: bool = False
    ) -> tuple[dict[str, Any], bytearray] | None:
        """Returns the next `work` message with its state, or None when the run has finished.

        Args:
            declines: Whether the client has no steps left, and so takes no round.
            validates: Whether the caller also gets `validate`, and answers it later.

        """
        connection = self._connection
        handlers: dict[str, Handler] = {
            "memory": self._map_memory,
            "start": self._send_initial_model,
            "evaluate": lambda m, _: connection.send_evaluation(m["slot"], self._measure(m)[0]),
            "validate": lambda m, _: connection.send_validation(m["slot"], *self._measure(m)),
            "work": lambda m, _: self.decline_round(m["slot"]),
            "finish": self._load_final_model,
        }
        while not self._ending.is_over:
            message, state = self._ranks.broadcast(connection.receive())
            if message["op"] == "stop":
                self._ending.is_over = True
            elif (message["op"] == "work" and not declines) or (
                message["op"] == "validate" and validates
            ):
                self.slot = message["slot"]
                return message, state
            else:
                if message["op"] not in handlers:  # the error answers this request
                    self.slot = message.get("slot", 0)
                dispatch(handlers, message, state)
        return None

    def decline_round(self, slot: int) -> None:
        """Answers a round without an update, and says that no further one will have any."""
        self._connection.send_report(slot, Report(None, 0), b"", last=True)

    def _measure(self, message: dict[str, Any]) -> tuple[dict[str, float | None], int]:
        return self._evaluator.measure(self._slots[message["slot"]])

    def _map_memory(self, message: dict[str, Any], _: bytearray) -> None:
        self._slots = [[] for _ in message["slots"]]
        if self._connection.wire is not None:
            vectors = self._connection.map_memory(message, self._module.layout)
            self._slots = [self._module.slot(vector) for vector in vectors]

    def _send_initial_model(self, message: dict[str, Any], _: bytearray) -> None:
        self._module.start(self._slots[message["slot"]])
        self._connection.send_start(message["slot"])

    def _load_final_model(self, message: dict[str, Any], _: bytearray) -> None:
        from weir._torch.pretrained import export_model, find_exportable

        self.slot, self.final_version = message["slot"], message.get("version", 0)
        self._ending.hold_final_model(self.slot, self._module.hold_final_model(self.tensors))
        model = self.exportable or find_exportable(self._module.index.model)
        if message.get("export") and model is not None:
            export_model(model, self.tokenizer, message["export"], self._ranks.rank)
