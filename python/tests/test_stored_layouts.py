"""A stored run keeps the tensors and the description that its release gave it."""

from types import SimpleNamespace

import pytest

torch = pytest.importorskip("torch")

from weir._join.callbacks import add_default_evaluation
from weir._prepare.step_loop import StepLoop
from weir._protocol import semantics
from weir._torch.roles import assign_roles
from weir._torch.tensors import Index

RULES_OF_030, RULES_OF_080 = 4, 9


class Wrapper(torch.nn.Module):
    """Leaves its own name out of the state's keys, as activation checkpointing does."""

    def __init__(self) -> None:
        super().__init__()
        self.wrapped = torch.nn.BatchNorm1d(2)

    def state_dict(self, **options):
        return self.wrapped.state_dict(**options)


@pytest.mark.parametrize(("rules", "role"), [(RULES_OF_030, "reset"), (semantics.NEWEST, "mean")])
def test_the_statistics_of_a_wrapped_module(rules: int, role: str) -> None:
    roles = {name: role for name, _, role in assign_roles(Index(Wrapper()), "mean", (), rules)}
    assert roles["wrapped.running_mean"] == role


@pytest.mark.parametrize(("rules", "evaluates"), [(RULES_OF_030, False), (semantics.NEWEST, True)])
def test_the_validation_of_a_callback(rules: int, evaluates: bool) -> None:
    options = {}
    add_default_evaluation(SimpleNamespace(_rules=rules), options, lambda: ({"loss": 1.0}, 1))
    assert ("evaluate" in options) == evaluates


@pytest.mark.parametrize(("rules", "steps"), [(RULES_OF_080, 81), (semantics.NEWEST, 80)])
def test_the_length_of_a_timeline(rules: int, steps: int) -> None:
    loop = SimpleNamespace(site=SimpleNamespace(rules=rules), timeline=None, schedulers=None)
    assert StepLoop(loop, "steps", range(81), every=20)._stated.steps == steps
