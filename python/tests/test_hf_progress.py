"""A transformers.Trainer takes all its steps, wherever its checkpoint and the kept state lie."""

import pytest

torch = pytest.importorskip("torch")
transformers = pytest.importorskip("transformers")

from weir.hf import _Progress

STEPS, STEPS_PER_EPOCH = 9, 3


class Model(torch.nn.Linear):
    def forward(self, x):
        return {"loss": super().forward(x).sum()}


def train(folder, checkpoint=None, kept=None):
    """Returns the state of the progress after each step that the trainer takes."""
    states = {}

    class Keeper(transformers.TrainerCallback):
        def on_train_begin(self, *_, train_dataloader, **__):
            self.progress = _Progress(trainer, train_dataloader)
            if kept:
                self.progress.load_state_dict(kept)

        def on_step_end(self, args, state, control, **_):
            self.progress.end_step(control)
            control.should_save = checkpoint is None
            states[state.global_step] = self.progress.state_dict()

    arguments = transformers.TrainingArguments(
        folder, max_steps=STEPS, per_device_train_batch_size=1, report_to=[], use_cpu=True
    )
    data = [{"x": torch.ones(1)}] * STEPS_PER_EPOCH
    trainer = transformers.Trainer(Model(1, 1), arguments, train_dataset=data, callbacks=[Keeper()])
    trainer.train(resume_from_checkpoint=checkpoint and f"{folder}/checkpoint-{checkpoint}")
    return states


def test_training_continues_from_the_kept_step_to_the_last(tmp_path):
    states = train(tmp_path)
    for checkpoint, kept in (5, 4), (6, 2), (8, 1), (4, 3), (4, 4), (2, 7):
        taken = list(train(tmp_path, checkpoint, states[kept]))
        assert taken == list(range(kept + 1, STEPS + 1)), (checkpoint, kept)
