"""A callback ends its client's part at the script's last stage, whatever the script's names."""

import runpy
from types import SimpleNamespace

import pytest

pytest.importorskip("lightning")

import torch

import weir.lightning
from weir._join.callbacks import should_finish
from weir._join.stages import will_train_again
from weir._round.ending import Ending

LIBRARY = """
class Trainer:
    def __init__(self, callbacks=()):
        self.callbacks, self.model = list(callbacks), model
    def add_callback(self, callback):
        self.callbacks.append(callback)
    def train(self):
        if self.callbacks:
            answers.append(will_train_again(self))
    def save(self):
        pass
class Estimator:
    def fit(self):
        pass
def make():
    return Trainer(callbacks=[weir.lightning.Callback(None)])
"""

LAST_STAGES = {  # scripts of one stage
    "top level": "t = make()\nt.train()\nt.save()",
    "main": "def main():\n  t = make()\n  t.train()\n  t.save()\nif True:\n  main()",
    "functions": "def a(): t.train()\ndef b(): t.save()\nt = make()\na()\nb()",
    "mode of a module": "t = make()\nprint(t.train())\nmodel.train()\nt.model.train()",
    "estimator": "def b(t):\n  t.save()\n  e = Estimator()\n  e.fit()\nt = make()\nt.train()\nb(t)",
    "local trainer": "trainer = make()\ntrainer.train()\ntrainer = Trainer()\ntrainer.train()",
    "other branch": "t = make()\nif t:\n  t.train()\nelse:\n  t.train()",
    "error handler": "t = make()\ntry:\n  t.train()\nexcept OSError:\n  t.train()",
    "recursion": "def b(n):\n  if n: b(n - 1)\nmake().train()\nb(2)",
    "later loop": "t = make()\nt.train()\nfor _ in range(2):\n  t.save()",
    "lines": "make(\n).train(\n)\nprint()",
}
TWO_STAGES = {
    "one trainer": "t = make()\nt.train()\nt.train()",
    "any names": "warmup, sft = make(), make()\nwarmup.train()\nsft.train()",
    "later trainer": "make().train()\nsft = make()\nsft.train()",
    "added callback": "c = weir.lightning.Callback(None)\nmake().train()\nx = Trainer()\n"
    "x.add_callback(c)\nx.train()",
    "functions": "def a(): make().train()\ndef b(): make().train()\na()\nb()",
    "one line": "def a(): make().train()\ndef b(): make().train()\na(); b()",
    "nested calls": "def a(): make().train()\ndef b(_): make().train()\nb(a())",
    "argument": "def stage(x): x.train()\nt = make()\nstage(t)\nif t:\n  stage(x=t)",
    "later definition": "make().train()\ndef b():\n  make().train()\nb()",
    "closure": "def main():\n  t = make()\n  def a(): t.train()\n  a()\n  a()\nmain()",
    "methods": "class J:\n  def a(s): make().train()\n  def b(s):\n    s.t = make()\n"
    "    s.t.train()\n  def go(s):\n    s.a()\n    s.b()\nJ().go()",
    "list": "ts = [make(), make()]\nts[0].train()\nts[1].train()",
    "finally": "t = make()\ntry:\n  t.train()\nfinally:\n  t.train()",
}
LOOPS = {
    "for": "for t in make(), make():\n  t.train()",
    "functions": "def a(): make().train()\nfor f in a, a:\n  f()",
    "comprehension": "[t.train() for t in (make(), make())]",
}


@pytest.mark.parametrize(
    "source, expected",
    [
        pytest.param(source, expected, id=f"{expected} {name}")
        for scripts, expected in (
            (LAST_STAGES, [False]),
            (TWO_STAGES, [True, False]),
            (LOOPS, [True, True]),
        )
        for name, source in scripts.items()
    ],
)
def test_only_the_last_stage_ends_the_part(tmp_path, source, expected):
    (tmp_path / "script.py").write_text(LIBRARY + source)
    names = {"weir": weir, "will_train_again": will_train_again, "model": torch.nn.Identity()}
    answers = []
    runpy.run_path(str(tmp_path / "script.py"), names | {"answers": answers}, "__main__")
    assert answers == expected


OPAQUE_FACTORIES = {
    "partial": "make = partial(Trainer, callbacks=[callback])",
    "lambda": "make = lambda: Trainer(callbacks=[callback])",
    "subclass": "class make(Trainer):\n  def __init__(s): super().__init__([callback])",
    "extended list": "def make():\n  t = Trainer()\n  t.callbacks.extend([callback])\n  return t",
    "options": "f = lambda: {'callbacks': [callback]}\ndef make(): return Trainer(**f())",
}
LOCAL_WORK = {  # the names look like a second stage
    "trainer": "trainer = Trainer(callbacks=[])\ntrainer.fit()",
    "partial": "trainer = plain()\ntrainer.fit()",
    "function": "def make(c=()): return Trainer(callbacks=c)\ntrainer = make()\ntrainer.fit()",
}


def list_finishes(tmp_path, source):
    """Returns for each stage of a script whether it ends the part."""
    answers, run = [], SimpleNamespace(_ending=Ending())

    class Trainer:
        def __init__(self, callbacks=()):
            self.callbacks = list(callbacks)

        def fit(self):
            if self.callbacks:
                answers.append(should_finish(run, self, None))

    Trainer.__init__.__module__ = "lightning"
    (tmp_path / "script.py").write_text("from functools import partial\n" + source)
    names = {"Trainer": Trainer, "callback": weir.lightning.Callback(None)}
    runpy.run_path(str(tmp_path / "script.py"), names, "__main__")
    return answers


@pytest.mark.parametrize("factory", OPAQUE_FACTORIES)
def test_names_tell_a_stage_whose_callback_cannot_be_followed(tmp_path, factory):
    source = OPAQUE_FACTORIES[factory] + "\ntrainer = make()\ntrainer.fit()" * 2
    assert list_finishes(tmp_path, source) == [False, True]


@pytest.mark.parametrize("work", LOCAL_WORK)
def test_local_training_starts_from_the_final_model(tmp_path, work):
    first = "plain = partial(Trainer)\ntrainer = plain([callback])\ntrainer.fit()\n"
    assert list_finishes(tmp_path, first + LOCAL_WORK[work]) == [True]
