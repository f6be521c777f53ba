"""The files that a script writes after its loop hold the run's final model, at every site."""

import json
import sys

import pytest

torch = pytest.importorskip("torch")

from sites import SCRIPTS, run_weir
from tiers import IS_FULL, full

import weir
from weir._join.stage_names import is_repeated


def train(folder, script="ends.py", *changes, command="sim", status=0, **args):
    config = {
        "problem": {
            "kind": "program",
            "command": [sys.executable, str(SCRIPTS / script)],
            "isolate": True,
            "args": args,
        },
        "clients": {"count": 2, "concurrency": 2, "durations": [1, 1.7]},
        "local": {"steps": 4},
        "stop": {"versions": 5 if script == "ends.py" and "lengths" not in args else 0},
    }
    folder.mkdir(exist_ok=True)
    (folder / "run.yaml").write_text(json.dumps(config))
    flags = [f"--set={change}" for change in changes] + ["--coordinators=1"] * (command == "up")
    ended = run_weir(folder, command, "run.yaml", "--out=run", *flags)
    assert ended.returncode == status, ended.stderr
    return weir.read(folder / "run"), ended.stderr


def require_final_model(folder, record, clients=(0, 1)):
    for client in clients:
        own = torch.load(folder / f"site-{client}.pt")
        for name, tensor in record.state_dict().items():
            assert torch.equal(own[name], tensor), f"client {client}: {name}"


@pytest.mark.parametrize(
    "command, change",
    [("sim", "local.overlap=2"), pytest.param("up", "local.pipeline=1", marks=full)],
)
def test_steps_after_the_run_are_undone(tmp_path, command, change):
    record, _ = train(tmp_path, "ends.py", change, "aggregate.kind=fedavg", command=command)
    require_final_model(tmp_path, record)


def test_a_run_without_a_final_model_leaves_no_file_that_passes_for_one(tmp_path):
    _, said = train(tmp_path, status=1, kind="explodes")
    assert "diverged" in said and not list(tmp_path.glob("site-*.pt"))


@full
@pytest.mark.parametrize("command", ["sim", "up"])
def test_a_script_without_steps_is_named(tmp_path, command):
    _, said = train(tmp_path, command=command, lengths=[0, 4])
    assert "client 0 has finished without training" in said
    assert "client 1 has finished without training" not in said


@pytest.mark.parametrize("command", ["sim", pytest.param("up", marks=full)])
def test_scripts_keep_their_own_length(tmp_path, command):
    record, said = train(tmp_path, command=command, lengths=[8, 18])
    assert "without training" not in said
    require_final_model(tmp_path, record)
    updates = record.updates()
    assert [updates["steps"][updates["client"] == c].sum() for c in (0, 1)] == [8, 18]
    assert record.summary["stopped_by"] == "finished"


@full
@pytest.mark.parametrize("saves", [True, False])
def test_a_script_without_finish_is_not_restarted_and_must_not_save(tmp_path, saves):
    record, said = train(tmp_path, status=int(saves), kind="forgets", lengths=[6, 9], saves=saves)
    assert "call run.finish() after the training loop" in said
    assert record.updates()["steps"].sum() == 15


@pytest.mark.parametrize("cause", ["exit", pytest.param("signal", marks=full)])
def test_a_script_that_is_interrupted_is_started_again(tmp_path, cause):
    changes = ["aggregate.kind=fedavg", "stop.versions=5"]
    watches = {"lengths": [99, 99]} if cause == "signal" else {}
    record, _ = train(tmp_path, "ends.py", *changes, interruption=cause, **watches)
    assert (tmp_path / "interrupted").exists()
    assert sum(record.updates()["client"] == 1) >= 4
    require_final_model(tmp_path, record)


@full
def test_a_run_without_a_limit_ends_although_its_scripts_read_over(tmp_path):
    record, said = train(tmp_path, kind="forgets", lengths=[6, 9], watches=True, saves=False)
    assert "call run.finish() after the training loop" in said
    assert record.updates()["steps"].sum() == 15


@full
def test_a_terminated_script_is_named(tmp_path):
    record, said = train(tmp_path, "ends.py", "problem.exit_timeout=8s", status=1, kind="stalls")
    assert "terminated the script of client 1" in said and "raise problem.exit_timeout" in said
    require_final_model(tmp_path, record, [0])


@full
def test_master_weights_and_wrappers_change_nothing(tmp_path):
    models = []
    for kind in ["plain", "master"] + ["wrapped"] * IS_FULL:
        record, said = train(tmp_path / kind, "ends.py", "aggregate.kind=fedavg", kind=kind)
        assert "overwritten" not in said and "frozen parameters" not in said
        models.append(record.state_dict())
    torch.testing.assert_close(models[1], models[0])
    for wrapped in models[2:]:
        assert wrapped.keys() == models[0].keys()
        for name in models[0]:  # recomputing a layer updates its statistics twice
            assert "running" in name or torch.equal(wrapped[name], models[0][name])


@full
@pytest.mark.parametrize("kind", ["faulty", "personal", "unused"])
def test_trained_parameters_outside_the_model_are_refused_unless_declared(tmp_path, kind):
    _, said = train(tmp_path, status=int(kind == "faulty"), kind=kind)
    assert ("trains 1 parameters outside the model" in said) == (kind == "faulty")


@full
def test_an_optimiser_that_overwrites_the_global_model_is_refused(tmp_path):
    settings = "aggregate.kind=fedavg", "local.steps=20"
    _, said = train(tmp_path, "ends.py", *settings, status=1, kind="hidden")
    assert "HiddenSGD has overwritten the global model" in said


@full
@pytest.mark.parametrize("lora", [False, True])
def test_hugging_face_saves_and_exports_the_final_model(tmp_path, lora):
    peft, transformers = pytest.importorskip("peft"), pytest.importorskip("transformers")
    from ends_hf import WORDS, make_base, make_texts

    record, _ = train(tmp_path, "ends_hf.py", lora=lora)
    assert record.updates()["steps"].sum() == 2 * (3 + 7)
    arguments = transformers.TrainingArguments(tmp_path / "oracle", report_to=[], use_cpu=True)
    losses = record.versions()["loss"]
    assert losses[-1] < losses[0]
    for name in ["site-0", "site-1", "checkpoints-1/checkpoint-14", "run/export"] + ["run"] * (
        not lora
    ):
        if lora:
            model = peft.PeftModel.from_pretrained(make_base(), tmp_path / name)
        else:
            model = transformers.AutoModelForCausalLM.from_pretrained(tmp_path / name)
            assert model.generation_config.max_new_tokens == 7
        measured = transformers.Trainer(model, arguments).evaluate(make_texts(4))
        assert measured["eval_loss"] == pytest.approx(losses[-1], rel=1e-6), name
        tokenizer = transformers.AutoTokenizer.from_pretrained(tmp_path / name)
        assert WORDS.items() <= tokenizer.get_vocab().items()


@full
def test_early_stopping_sends_the_last_steps_and_no_checkpoint(tmp_path):
    pytest.importorskip("transformers")
    alone = [
        "clients={count: 1, concurrency: 1, durations: [1]}",
        "aggregate.kind=fedavg",
        "local.steps=5",
    ]
    record, said = train(tmp_path, "ends_early_hf.py", *alone)
    weights = json.loads((tmp_path / "weights.json").read_text())
    assert len(weights) % 5 and record.updates()["steps"].sum() == len(weights)
    assert record.model()["w"][0] == pytest.approx(weights[-1])
    assert "load_best_model_at_end is not applied" in said


@full
@pytest.mark.parametrize("command", ["sim", "up"])
def test_a_stage_after_the_end_fails_the_run(tmp_path, command):
    pytest.importorskip("pytorch_lightning")
    alone = ["clients={count: 1, concurrency: 1, durations: [1]}", "aggregate.kind=fedavg"]
    record, said = train(tmp_path, "ends_in_stages.py", *alone, command=command, status=1)
    assert record.updates()["steps"].sum() == 3 + 6  # the third stage is hidden
    assert "finish=False" in said and "--resume" not in said
    assert "ModelCheckpoint: best_model_path" in said
    assert record.versions()["val_loss"][-1] < record.versions()["val_loss"][0]


@full
def test_lightning_validates_and_saves_the_final_model(tmp_path):
    pytest.importorskip("lightning")
    from ends_lightning import VALIDATION, Regression

    record, said = train(tmp_path, "ends_lightning.py")
    assert "ModelCheckpoint" not in said
    assert record.updates()["steps"].sum() == 2 * (5 + 9)
    for client in range(2):
        model = Regression.load_from_checkpoint(tmp_path / f"site-{client}/last.ckpt")
        error = model.compute_errors(VALIDATION).abs().mean().item()
        assert error == pytest.approx(record.versions()["val_mae"][-1], rel=1e-5)


@pytest.mark.parametrize(
    "source, line, expected",
    [
        ("t.train()\nt.save_model()", 1, False),
        ("t.train()\nt.train()", 1, True),
        ("t.train()\nt.train()", 2, False),
        ("t.train()\nTrainer(model).train()", 1, True),
        ("print(t.train())\nmodel.train()\nprint()", 1, False),
        ("for stage in stages:\n    t.train()", 2, True),
        ("if resume:\n    t.train(path)\nelse:\n    t.train()", 2, False),
        ("def f():\n    t.train()\nt.train()", 2, False),
        ("stage(1)\nif more:\n    stage(2)", 1, True),
        ("", 1, False),
    ],
)
def test_a_script_may_train_in_stages(source, line, expected):
    assert is_repeated(source, line, {"train", "stage"}) == expected
