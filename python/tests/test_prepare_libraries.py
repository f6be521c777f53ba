"""Pins the private parts of transformers and Lightning that `prepare` relies on.

A failure means that the library has changed: adapt weir/_prepare, run the cells
`composed/prepare-*` of the conformance suite, and update docs/install.md.
"""

import inspect
import operator

import pytest


def test_the_trainer_of_transformers_has_the_replaced_methods():
    transformers = pytest.importorskip("transformers")
    from weir._prepare.hf import PRIVATE_METHODS

    loop = inspect.getsource(transformers.Trainer._inner_training_loop)
    loop += inspect.getsource(transformers.Trainer._run_epoch)
    for name, parameters in PRIVATE_METHODS.items():
        assert f"self.{name}(" in loop
        assert (
            set(parameters)
            <= inspect.signature(getattr(transformers.Trainer, name)).parameters.keys()
        )
    for field in ("_tr_loss", "_globalstep_last_logged"):
        assert f"self.{field} =" in loop


def test_the_trainer_of_lightning_has_the_private_fields():
    lightning = pytest.importorskip("lightning")
    from weir._prepare.lightning import PRIVATE_FIELDS

    assert operator.attrgetter(*PRIVATE_FIELDS)(lightning.Trainer(logger=False))
    assert (
        lightning.pytorch.callbacks.ModelCheckpoint(every_n_train_steps=3)._every_n_train_steps == 3
    )
