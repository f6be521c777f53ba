"""Follows docs/launch.md with a wheel and the PyTorch project of weir init, and cuts a machine.

    python tests/launch/manual.py [ssh] [slurm] [kubernetes] [readme]

It needs root, the labs' programs, and a Python with PyTorch, build and hatchling. It starts and
removes its labs. The trainer gets four more lines, with which it reads a secret and saves a file.
The argument readme runs the README's weir run, and the launches of the other starters.
"""

import json
import math
import re
import shlex
import subprocess
import sys
import sysconfig
import time
from pathlib import Path

from labs import REPOSITORY, SYSTEM_PATH, Shell, load_image, make_work_folder, open_lab, retry

PAGE = (REPOSITORY / "docs/launch.md").read_text()
HEADINGS = {
    "ssh": "Over ssh",
    "slurm": "Under Slurm",
    "kubernetes": "On Kubernetes",
}
TOKEN = "a-token"
OWN_LINES = """\
        import os, time
        time.sleep(0.03)  # so that the run outlasts the repair
        saved = {"token": os.environ.get("HF_TOKEN"), "model": self.model.state_dict()}
        torch.save(saved, f"outputs/client-{client.id}.pt")
"""
SHARED_CLUSTER = """
kubectl create namespace team
kubectl label namespace team pod-security.kubernetes.io/enforce=restricted
kubectl create quota team --namespace team --hard limits.cpu=16,limits.memory=32Gi
kubectl taint node second nvidia.com/gpu=present:NoSchedule
kubectl cordon kubelab # until the cut, so that every pod needs its toleration
"""


def read_block(heading: str, kind: str = "sh") -> str:
    return PAGE.split(f"# {heading}\n")[1].split(f"```{kind}\n")[1].split("```")[0]


def install_wheel(folder: Path) -> Path:
    """Makes an environment with weir's wheel, which borrows this Python's other libraries."""
    venv = folder / "venv"

    def run(*args: str | Path) -> None:
        subprocess.run([sys.executable, "-Im", *args], check=True, stdout=subprocess.DEVNULL)

    run("build", "--wheel", "--no-isolation", "--outdir", folder, REPOSITORY / "python")
    run("venv", "--without-pip", venv)
    run("pip", "--python", venv / "bin/python", "install", "-I", "--no-deps", *folder.glob("*.whl"))
    site = next(venv.glob("lib/*/site-packages"))
    (site / "libraries.pth").write_text(sysconfig.get_path("purelib"))
    return venv


def share_environment(shell: Shell, venv: Path) -> None:
    shell.variables = {"PATH": f"{venv}/bin:{SYSTEM_PATH}", "HF_TOKEN": TOKEN}
    for home in shell.lab.glob("home/n*"):
        (home / "venv").symlink_to(venv)


def prepare_project(backend: str, shell: Shell, venv: Path) -> None:
    shell.folder /= "project"
    (shell.folder / "outputs").mkdir(parents=True)
    shell.run("weir init")
    trainer, last = shell.folder / "train.py", "        return weir.TrainResult("
    trainer.write_text(trainer.read_text().replace(last, OWN_LINES + last))
    if backend == "kubernetes":
        load_image(shell, venv / "bin/weir", next(venv.glob("lib/*/site-packages/weir")))
        shell.run(SHARED_CLUSTER)
        (shell.folder / "pod.yaml").write_text(read_block(HEADINGS[backend], "yaml pod.yaml"))


def lose_machine(backend: str, shell: Shell, status: str) -> int:
    """Cuts a machine while the run trains, does what the page says, and returns the version."""
    version = 0

    def read_version() -> None:
        nonlocal version
        found = re.search(r"%.* version ([1-9]\d*)", out := shell.run(status))
        assert found, out
        version = int(found[1])

    retry(read_version)
    if backend == "kubernetes":
        shell.run("kubectl get pods -n team -l weir/role=worker -o wide", says=" second ")
        shell.control("cut")
        shell.run("kubectl uncordon kubelab")
        retry(lambda: shell.run(status, fails=None, says="kubectl taint"))
        shell.run(re.findall("kubectl taint .*", shell.run(status, fails=None))[0])
        retry(lambda: shell.run("kubectl get pods -n team -o wide | grep ' second '", fails=True))
        return version
    shell.control("cut", 2)
    if backend == "ssh":
        shell.run(status, fails=None, says="does not answer")
    shell.control("boot", 2)  # the job needs all four
    if backend == "ssh":
        out = shell.run("weir launch start launches/train", fails=None)
        assert "is started" in out or "has finished" in out, out
    return version


def follow_page(backend: str, shell: Shell) -> str:
    print(shell.run(read_block(HEADINGS[backend]), says="policy: "), flush=True)
    start, status, top, logs, wait, delete = read_block("2. Run it").splitlines()
    shell.run(start)
    retry(lambda: shell.run(top, says="NODE"))
    version = lose_machine(backend, shell, status)
    print(shell.run(wait, says="has ended"), flush=True)
    shell.run(logs, says="joined the run")
    shell.run(delete)
    run = shell.folder / "runs/train-1"
    summary = json.loads((run / "summary.json").read_text())
    assert summary["versions"] > version, "the run had ended before the cut"
    accuracy = float(re.findall(r"test_accuracy +(\S+)", shell.run(f"weir evaluate {run}"))[0])
    assert accuracy > 0.8, accuracy
    # Under Slurm the empty folder is a link to the project's.
    saved = [*run.glob("files/*/outputs/*.pt"), *shell.folder.glob("outputs/*.pt")]
    whole = max(saved, key=lambda f: f.stat().st_size)  # the cut may have left half a file
    load = f"import torch; print(torch.load('{whole}')['token'])"
    shell.run(f"python -c {shlex.quote(load)}", says=TOKEN if backend == "kubernetes" else "")
    last = summary["versions"]
    return f"cut at version {version} of {last}, accuracy {accuracy}, {len(saved)} files"


def find_command(page: str, pattern: str) -> str:
    return str(re.findall(pattern, (REPOSITORY / page).read_text())[0])


def follow_readme(shell: Shell) -> str:
    launch = find_command("docs/tutorial.md", "```sh\n(weir launch [^`]*)")
    joined = find_command("docs/joined-scripts.md", "```sh\n(weir launch [^`]*)")
    starters = {
        "": (launch, "time", "loss"),
        "--script": (joined, "steps", "loss"),
        "--transformers": (joined, "steps", "loss"),
        "--prepare": (find_command("README.md", "(?m)^weir run --hosts .*"), "steps", "val_loss"),
    }
    home, results = shell.folder, []
    for flag, (commands, stop, metric) in starters.items():
        shell.folder = home / f"project{flag}"
        shell.folder.mkdir()
        shell.run(f"weir init {flag}\n{commands}", says="has ended")
        (summary,) = (json.loads(f.read_text()) for f in shell.folder.glob("runs/*/summary.json"))
        assert summary["stopped_by"] == stop, summary["stopped_by"]
        loss = summary["metrics"][metric]["final"]
        assert loss < math.log(10), f"{loss} is no better than a guess among ten classes"
        results.append(f"init {flag}: loss {loss:.3f}")
    return ", ".join(results)


def main() -> None:
    backends = sys.argv[1:] or [*HEADINGS, "readme"]
    if not set(backends) <= {*HEADINGS, "readme"}:
        sys.exit(__doc__)
    with make_work_folder() as folder:
        venv = install_wheel(folder)
        for backend in backends:
            began = time.monotonic()
            with open_lab(backend, folder / backend) as shell:
                share_environment(shell, venv)
                if backend == "readme":
                    result = follow_readme(shell)
                else:
                    prepare_project(backend, shell, venv)
                    result = follow_page(backend, shell)
            print(f"ok {backend} {time.monotonic() - began:.0f}s: {result}", flush=True)


if __name__ == "__main__":
    main()
