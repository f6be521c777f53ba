"""Fine-tunes MiniLM at four unequal sites on a cluster with shaped links, and kills a worker.

    python scripts/labnet/one_budget.py FOLDER [ARM ...]

For each arm it prints the exported model's quality on the test articles, the time, and the bytes
on the sites' interfaces. It needs what thinlinks.py needs, and PyYAML.
"""

import argparse
import json
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import links
import yaml
from thinlinks import evaluate_export

HERE = Path(__file__).resolve().parent
SHIPPED = yaml.safe_load((HERE.parents[1] / "configs/fine-tune.yaml").read_text())
# A step takes most of a second of CPU time. At a faster pace, sites on two cores would be equal.
STEP_SECONDS = {"worker-1": 1, "worker-2": 2, "worker-3": 4, "worker-4": 8}
MBIT, STEPS, LEARNING_RATE = 100, 400, 2e-4
VICTIM, STEPS_BEFORE_KILL = "worker-2", 50
TIMEOUT_SECONDS = 1800
ARMS = {"own-steps": 0, "one-budget": STEPS, "twice-the-budget": 2 * STEPS}  # to stop.steps


def make_config(budget: int) -> dict[str, Any]:
    """Without a budget, every site takes a quarter of the steps, under the default policy."""
    args = {
        "steps": budget or STEPS // len(STEP_SECONDS),
        "lr": LEARNING_RATE,
        "step_seconds": list(STEP_SECONDS.values()),
        "follows_budget": budget > 0,
    }
    command = [sys.executable, str(HERE / "news_script.py")]
    config: dict[str, Any] = {
        "problem": {"kind": "program", "command": command, "isolate": True, "args": args},
        "clients": {"count": len(STEP_SECONDS), "concurrency": len(STEP_SECONDS)},
    }
    if not budget:
        return config | {"local": {"steps": 20}, "stop": {"versions": 0}}
    methods = {section: SHIPPED[section] for section in ("compress", "aggregate")}
    local = {"steps_by_speed": SHIPPED["local"]["steps_by_speed"]}
    return config | methods | {"local": local, "stop": {"steps": budget}}


def start_host(host: str) -> subprocess.Popen[bytes]:
    return links.start_process(host, Path("run.yaml"), [], emulate=False)


def watch_run(processes: dict[str, subprocess.Popen[bytes]]) -> None:
    """Kills one worker in mid-run, and starts it again at once, as a supervisor would."""
    deadline, is_killed = time.monotonic() + TIMEOUT_SECONDS, False
    while any(process.poll() is None for process in processes.values()):
        if any(p.poll() for p in processes.values()) or time.monotonic() > deadline:
            sys.exit(f"the cluster is too slow, or has failed: see the logs in {Path.cwd()}")
        steps = sum(f.read_text().count("has taken a step") for f in Path(VICTIM).rglob("*.log"))
        if not is_killed and steps >= STEPS_BEFORE_KILL:
            processes[VICTIM].kill()
            processes[VICTIM].wait()
            processes[VICTIM], is_killed = start_host(VICTIM), True
        time.sleep(0.2)
    if not is_killed:
        sys.exit(f"the run has ended before {VICTIM} had taken {STEPS_BEFORE_KILL} steps")


def measure_arm(arm: str) -> str:
    """Runs an arm in the current folder, and returns its row of the table."""
    Path("run.yaml").write_text(json.dumps(make_config(ARMS[arm])))
    links.write_cluster_file(list(STEP_SECONDS))
    bytes_before = sum(links.read_counters())
    processes = {host: start_host(host) for host in [*links.NODES, *STEP_SECONDS]}
    try:
        watch_run(processes)
    finally:
        for process in processes.values():
            process.kill()
            process.wait()
    megabytes = (sum(links.read_counters()) - bytes_before) / 1e6
    seconds = json.loads(Path("node-1/run/summary.json").read_text())["virtual_seconds"]
    accuracy, loss = evaluate_export(Path("worker-1/export"))
    return f"| {arm} | {loss:.3f} | {accuracy:.1%} | {seconds:.0f} | {megabytes:.0f} |"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path, help="a new folder for the logs and the state")
    parser.add_argument("arms", nargs="*", default=list(ARMS), help=", ".join(ARMS))
    args = parser.parse_args()
    if unknown := set(args.arms) - set(ARMS):
        parser.error(f"no arm is called {min(unknown)}; they are {', '.join(ARMS)}")
    # The hosts reach only each other, so the model must have been downloaded.
    os.environ["HF_HUB_OFFLINE"] = "1"
    links.enter_namespaces()
    links.create_network(dict.fromkeys(STEP_SECONDS, MBIT))
    print("| | test loss | test accuracy | seconds | MB |")
    for folder in [args.folder.resolve() / arm for arm in args.arms]:
        folder.mkdir(parents=True)
        os.chdir(folder)
        print(measure_arm(folder.name), flush=True)


if __name__ == "__main__":
    main()
