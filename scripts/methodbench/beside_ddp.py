"""Fine-tunes all of MiniLM alone, with DDP over gloo, or with weir run, on four shaped links.

    python scripts/methodbench/beside_ddp.py DATA FOLDER METHOD [--mbit 100] [--steps N]

METHOD is alone, weir, weir-ddp for weir run --ddp, or one of PyTorch's: ddp, powersgd, post-local.
It prints the final model's losses, the time, and the bytes that the hosts have sent. DATA has the
data set shakespeare. It needs torch and transformers, and for the hosts root and
`tests/launch/hostlab install`. HOSTLAB may name the folder of their lab.
"""

import argparse
import contextlib
import json
import os
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import minilm
import torch
import transformers
from huggingface_hub.constants import HF_HUB_CACHE

import weir
from weir.running import binary

HERE = Path(__file__).resolve().parent
HOSTLAB = HERE.parents[1] / "tests/launch/hostlab"
HOSTS = (1, 2, 3, 4)
SCRIPT_STEPS, BATCH, STEP_SECONDS = 1200, 4, 0.5
TORCH_METHODS = ("ddp", "powersgd", "post-local")
DEFAULT_STEPS = dict.fromkeys(("alone", "weir"), SCRIPT_STEPS)
DEFAULT_STEPS |= dict.fromkeys(("weir-ddp", *TORCH_METHODS), SCRIPT_STEPS // 3)
TIMEOUT_SECONDS = 7200
SETUP = "export " + " ".join(
    [
        f"PATH={shlex.quote(str(Path(binary()).parent))}:$PATH",
        f"PYTHONPATH={shlex.quote(str(Path(weir.__file__).parents[1]))}",
        f"HF_HUB_CACHE={shlex.quote(HF_HUB_CACHE)}",
        "HF_HUB_OFFLINE=1 OMP_NUM_THREADS=1 GLOO_SOCKET_IFNAME=eth0",
        "MALLOC_MMAP_MAX_=0 MALLOC_TRIM_THRESHOLD_=4000000000",  # saves page faults in every step
    ]
)

Weights = dict[str, Any]


class Hosts:
    """The machines of tests/launch/hostlab, each behind a link of the same rate."""

    def __init__(self, folder: Path, mbit: float) -> None:
        self.mbit = mbit
        self.environment = os.environ | {"HOSTLAB": str(folder)}

    def control(self, *args: object) -> str:
        command = [str(arg) for arg in (HOSTLAB, *args)]
        return subprocess.check_output(command, env=self.environment, text=True)

    def run(self, *command: object) -> str:
        """Runs a command on the login machine."""
        return self.control("run", *command)

    def start(self, host: int, line: str) -> subprocess.Popen[bytes]:
        line = f"cd {shlex.quote(str(Path.cwd()))} && {SETUP} && {line}"
        return subprocess.Popen([HOSTLAB, "run", "ssh", f"n{host}", line], env=self.environment)

    def shape_link(self, host: int) -> None:
        if self.mbit:
            shape = f"root tbf rate {self.mbit}mbit burst {self.mbit / 4 + 64:.0f}kb latency 100ms"
            self.run("sh", "-c", f"tc qdisc add dev v{host} {shape}")
            self.run("ssh", f"n{host}", f"tc qdisc add dev eth0 {shape}")

    def describe_traffic(self) -> str:
        rows = map(str.split, self.run("cat", "/proc/net/dev").replace(":", " ").splitlines())
        sent = sum(int(row[1]) for row in rows if row[0] in [f"v{host}" for host in HOSTS])
        return f"{sent / 1e6:.0f} MB"


@contextlib.contextmanager
def open_hosts(folder: Path, mbit: float) -> Iterator[Hosts]:
    hosts = Hosts(folder, mbit)
    try:
        hosts.control("up")
        for host in HOSTS:
            hosts.shape_link(host)
        yield hosts
    finally:
        hosts.control("down")


def train_alone(steps: int) -> Weights:
    subprocess.run([sys.executable, "train.py"], check=True)
    print(f"{steps * STEP_SECONDS:.0f} s, if its steps were padded")
    weights: Weights = torch.load("model.pt")
    return weights


def train_with_ddp(hosts: Hosts) -> Weights:
    torchrun = f"{shlex.quote(sys.executable)} -m torch.distributed.run --nnodes {len(HOSTS)}"
    began = time.monotonic()
    ranks = [
        hosts.start(host, f"{torchrun} --node-rank {host - 1} --master-addr n1 train.py")
        for host in HOSTS
    ]
    if any(rank.wait(TIMEOUT_SECONDS) for rank in ranks):
        sys.exit("torchrun has failed: see its output above")
    print(f"{time.monotonic() - began:.0f} s for the whole command")
    first, _, third, *_, end = times = json.loads(Path("times.json").read_text())
    step_seconds = (end - third) / (len(times) - 3)  # PowerSGD starts in the third step
    print(f"{end - first:.0f} s in steps; {step_seconds:.3f} s for each from the third on")
    print(hosts.describe_traffic(), flush=True)
    weights: Weights = torch.load("model.pt")
    return weights


def train_in_weir(hosts: Hosts, options: list[str]) -> Weights:
    flags = ["--hosts=" + ",".join(f"n{host}" for host in HOSTS), f"--setup={SETUP}", "--out=run"]
    began = time.monotonic()
    hosts.run(binary(), "run", *flags, *options, "--", sys.executable, "train.py")
    print(f"{time.monotonic() - began:.0f} s for the whole command")
    print(hosts.describe_traffic(), flush=True)
    summary = weir.read("run").summary
    print(f"{summary['virtual_seconds']:.0f} s on the run's clock")
    weights: Weights = torch.load("run/output/model.pt")
    return weights


def measure_loss(weights: Weights, passages: torch.Tensor) -> float:
    model = transformers.AutoModelForSequenceClassification.from_pretrained(
        minilm.MODEL, num_labels=minilm.CLASSES
    ).requires_grad_(False)
    model.load_state_dict(weights)
    logits = torch.cat([model(rows[:, :-1]).logits for rows in passages.split(50)])
    return float(torch.nn.functional.cross_entropy(logits, passages[:, -1]).item())


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("data")
    parser.add_argument("folder", type=Path, help="a new folder for the logs and the state")
    parser.add_argument("method", choices=DEFAULT_STEPS)
    parser.add_argument("--mbit", type=float, default=100, help="0 leaves the links unshaped")
    parser.add_argument("--steps", type=int)
    parser.add_argument("--batch", type=int, default=BATCH, help="the samples of a host's step")
    parser.add_argument("--lr", type=float, default=1e-4)
    parser.add_argument("--matrix-rank", type=int, default=4, help="of PowerSGD's approximation")
    parser.add_argument("--period", type=int, default=100, help="of post-local SGD, in steps")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="for weir")
    args = parser.parse_args()
    steps = args.steps or DEFAULT_STEPS[args.method]
    training, validation, test = minilm.read_passages(args.data).split(minilm.SPLITS)
    transformers.logging.set_verbosity_error()
    transformers.logging.disable_progress_bar()
    transformers.AutoModel.from_pretrained(minilm.MODEL)  # the hosts cannot download it

    project = args.folder.resolve() / "project"
    project.mkdir(parents=True)
    os.chdir(project)
    shutil.copy(HERE / "beside_ddp_script.py", "train.py")
    torch.save(training.clone(), "passages.pt")
    settings = {"model": minilm.MODEL, "classes": minilm.CLASSES, "steps": steps}
    settings |= {key: vars(args)[key] for key in ("method", "batch", "lr", "matrix_rank", "period")}
    settings["step_seconds"] = 0 if args.method == "alone" else STEP_SECONDS
    Path("settings.json").write_text(json.dumps(settings))

    if args.method == "alone":
        weights = train_alone(steps)
    else:
        lab = Path(os.environ.get("HOSTLAB", project.parent / "lab"))
        with open_hosts(lab, args.mbit) as hosts:
            is_ddp, options = args.method in TORCH_METHODS, [f"--set={text}" for text in args.set]
            options += ["--ddp"] * (args.method == "weir-ddp")
            weights = train_with_ddp(hosts) if is_ddp else train_in_weir(hosts, options)
    losses = [measure_loss(weights, passages) for passages in (validation, test)]
    print("validation loss {:.3f}, test loss {:.3f}".format(*losses))


if __name__ == "__main__":
    main()
