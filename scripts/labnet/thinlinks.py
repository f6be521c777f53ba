"""Runs examples/thin-links on a cluster with shaped links, and kills its leader in mid-run.

    python scripts/labnet/thinlinks.py FOLDER [ARM ...] [--set KEY=VALUE]...

For each arm it prints the exported model's quality on the test articles, the time, and the bytes
on the sites' interfaces. It needs what links.py and the example need.
"""

import argparse
import json
import os
import runpy
import subprocess
import sys
import time
from pathlib import Path

import links
import torch
from transformers import AutoModelForSequenceClassification, AutoTokenizer

EXAMPLE = Path(__file__).resolve().parents[2] / "examples/thin-links"
MBIT_BY_WORKER = {"worker-1": 160.0, "worker-2": 80.0, "worker-3": 40.0}
INT8 = "compress={kind: quant, values: int8, down: {kind: quant, values: int8, format: int8}}"
ARMS: dict[str, tuple[str, list[str]]] = {
    "five-methods": ("five-methods.yaml", []),
    "five-methods-12-rounds": ("five-methods.yaml", ["stop.rounds=12"]),
    "diloco": ("diloco.yaml", []),
    "diloco-int8": ("diloco.yaml", [INT8]),
}
ROUNDS_BEFORE_KILL = 18
TIMEOUT_SECONDS = 1800


def count_rounds(worker: str) -> int:
    """Returns the number of rounds that a worker's trainer has begun."""
    return sum(log.read_text().count("begins round") for log in Path(worker).rglob("*.log"))


def find_leader() -> str:
    """Returns the node that was elected last. The lines of a log begin with their time."""
    lines = [(line, n) for n in links.NODES for line in Path(f"{n}.log").read_text().splitlines()]
    return max((line, node) for line, node in lines if "\tbecame leader" in line)[1]


def watch_run(processes: dict[str, subprocess.Popen[bytes]]) -> tuple[str, int]:
    """Returns the killed leader, and the bytes since each site began its first round."""
    deadline, killed = time.monotonic() + TIMEOUT_SECONDS, ""
    bytes_at_first_round: dict[str, int] = {}
    while any(process.poll() is None for process in processes.values()):
        has_failed = any(p.poll() for host, p in processes.items() if host != killed)
        if has_failed or time.monotonic() > deadline:
            sys.exit(f"the cluster is too slow, or has failed: see the logs in {Path.cwd()}")
        rounds = {worker: count_rounds(worker) for worker in MBIT_BY_WORKER}
        for worker in rounds.keys() - bytes_at_first_round.keys():
            if rounds[worker]:
                bytes_at_first_round[worker] = sum(links.read_counters(worker))
        if not killed and sum(rounds.values()) >= ROUNDS_BEFORE_KILL:
            killed = find_leader()
            processes[killed].kill()
        time.sleep(0.1)
    return killed, sum(links.read_counters()) - sum(bytes_at_first_round.values())


@torch.no_grad()
def evaluate_export(folder: Path) -> tuple[float, float]:
    """Returns the accuracy and the loss on the test articles."""
    model = AutoModelForSequenceClassification.from_pretrained(folder)
    tokenizer = AutoTokenizer.from_pretrained(folder)
    texts, topics = runpy.run_path(str(EXAMPLE / "news.py"))["read_articles"]("test")
    logits = model(**tokenizer(texts, truncation=True, padding=True, return_tensors="pt")).logits
    loss = torch.nn.functional.cross_entropy(logits, topics)
    return (logits.argmax(1) == topics).float().mean().item(), loss.item()


def measure_arm(arm: str, settings: list[str]) -> str:
    """Runs an arm in the current folder, and returns its row of the table."""
    config, own_settings = ARMS[arm]
    flags = [f"--set={s}" for s in own_settings + settings]
    links.write_cluster_file(list(MBIT_BY_WORKER))
    bytes_before = sum(links.read_counters())
    processes = {
        host: links.start_process(host, EXAMPLE / config, flags, emulate=False)
        for host in [*links.NODES, *MBIT_BY_WORKER]
    }
    try:
        killed, later_bytes = watch_run(processes)
    finally:
        for process in processes.values():
            process.kill()
            process.wait()
    all_bytes = sum(links.read_counters()) - bytes_before
    survivor = next(node for node in links.NODES if node != killed)
    summary = json.loads(Path(survivor, "run/summary.json").read_text())
    accuracy, loss = evaluate_export(Path("worker-1/export"))
    return (
        f"| {arm} | {accuracy:.1%} | {loss:.3f} | {summary['virtual_seconds']:.0f} "
        f"| {all_bytes / 1e6:.0f} | {later_bytes / 1e6:.0f} | {killed} |"
    )


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path, help="a new folder for the logs and the state")
    parser.add_argument("arms", nargs="*", default=list(ARMS), help=", ".join(ARMS))
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")
    args = parser.parse_args()
    if unknown := set(args.arms) - set(ARMS):
        parser.error(f"no arm is called {min(unknown)}; they are {', '.join(ARMS)}")
    # The hosts reach only each other, so a simulation must have downloaded the model.
    os.environ["HF_HUB_OFFLINE"] = "1"
    links.enter_namespaces()
    links.create_network(MBIT_BY_WORKER)
    print("| | test accuracy | test loss | seconds | MB | MB after the first download | killed |")
    for folder in [args.folder.resolve() / arm for arm in args.arms]:
        folder.mkdir(parents=True)
        os.chdir(folder)
        print(measure_arm(folder.name, args.set), flush=True)


if __name__ == "__main__":
    main()
