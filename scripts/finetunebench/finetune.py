"""Compares weir's default policy with FedAvg and FedBuff in fine-tuning MiniLM on Reuters news.

    python scripts/finetunebench/finetune.py OUT

The lower layers are frozen, so their outputs are computed once. The news are those of
examples/lora. The command prints the test accuracy after 3 and 5 rounds of the slowest site.
"""

import csv
import itertools
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import mean

import torch
from last_layer import LastLayer
from transformers import AutoModel, AutoTokenizer

import weir

MODEL = "sentence-transformers/all-MiniLM-L6-v2"
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"))
NEWS = CACHE / "weir/orangecontrib/text/datasets"
POLICIES = ("adaptive", "fedavg", "fedbuff")
ROUNDS = (3, 5)
SITES_BY_SEED = {1: 3, 2: 4, 3: 8}
LEARNING_RATES = {"lora": 2e-3, "layer": 3e-4}


@torch.no_grad()
def prepare_inputs(path: Path) -> None:
    """Saves the last layer's weights, and its inputs for 2,000 training and 1,000 test articles."""
    tokenizer, model = AutoTokenizer.from_pretrained(MODEL), AutoModel.from_pretrained(MODEL)
    weights = model.encoder.layer[-1].state_dict()
    data: dict[str, object] = {"weights": weights}
    torch.manual_seed(0)
    for part, count in (("train", 2000), ("test", 1000)):
        with open(NEWS / f"reuters-r8-{part}.tab") as file:
            rows = list(csv.reader(file, delimiter="\t"))[4:]
        classes = sorted({topic for topic, _ in rows})
        topics, texts = zip(*(rows[i] for i in torch.randperm(len(rows))[:count]), strict=True)
        tokens = tokenizer(
            list(texts), max_length=24, truncation=True, padding=True, return_tensors="pt"
        )
        *_, hidden, last = model(**tokens, output_hidden_states=True).hidden_states
        mask = tokens["attention_mask"].bool()
        own = LastLayer(weights, len(classes), uses_lora=False).embed(hidden, mask)
        torch.testing.assert_close(own, last[:, 0], atol=1e-4, rtol=0)
        data[part] = hidden, mask, torch.tensor([classes.index(topic) for topic in topics])
    torch.save(data, path)


def measure_accuracies(out: Path, tuned: str, speeds: str, seed: int, policy: str) -> list[float]:
    """Returns a run's accuracy in percent after each number of ROUNDS. A round takes 1 second."""
    sites = SITES_BY_SEED[seed]
    slowdown = 3 if speeds == "unequal" else 1
    config = {
        "seed": seed,
        "problem": {
            "kind": "program",
            "command": [sys.executable, str(Path(__file__).with_name("last_layer.py").resolve())],
            "processes": 1,
            "threads": 1,
            "args": {"inputs": str(out / "inputs.pt"), "lora": tuned == "lora"},
        },
        "clients": {"durations": [slowdown ** (-i / (sites - 1)) for i in range(sites)]},
        "local": {"lr": LEARNING_RATES[tuned], "batch": 16, "steps": 10},
        "aggregate": {"kind": policy, "max_norm": 0},
        "evaluate": {"every": 1000},
    }
    run = out / f"{tuned}-{speeds}-{seed}-{policy}"
    run.with_suffix(".yaml").write_text(json.dumps(config))
    start: list[str | Path] = [run.with_suffix(".yaml"), "--out", run]
    accuracies = []
    for rounds in ROUNDS:
        stop = f"stop.time={rounds + 0.001}s"
        command = ["weir", "sim", *start, "--quiet", "--set", stop]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        accuracies.append(100 * weir.read(run).summary["metrics"]["test_accuracy"]["final"])
        start = ["--resume", run]
    return accuracies


def main() -> None:
    out = Path(sys.argv[1]).resolve()
    out.mkdir(parents=True)
    prepare_inputs(out / "inputs.pt")
    print("tuned speeds policy", *(f"{rounds}-rounds" for rounds in ROUNDS))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        runs = {
            key: [pool.submit(measure_accuracies, out, *key[:2], s, key[2]) for s in SITES_BY_SEED]
            for key in itertools.product(LEARNING_RATES, ("equal", "unequal"), POLICIES)
        }
        for key, futures in runs.items():
            by_rounds = zip(*(future.result() for future in futures), strict=True)
            print(*key, *(f"{mean(values):.1f}" for values in by_rounds), flush=True)


if __name__ == "__main__":
    main()
