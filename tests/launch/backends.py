"""The steps of a sequence that differ between back ends."""

import json
import os
import re
import shutil
import time
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from labs import IMAGE, OUT_OF_SERVICE, retry
from sequence import TOKEN, Sequence, read_rounds

LOGIN_SCRIPTS = [".bashrc", ".zshenv", ".tcshrc", ".config/fish/config.fish"]
INTERACTIVE_CONFIG = "Host gpu*\nRequestTTY force\nRemoteCommand tmux\n"


class SSH(Sequence):
    machines: list[int]  # those with a worker
    lost: int | None = None

    def vary_site(self) -> None:
        shells = [path for n in ("sh", "bash", "zsh", "tcsh", "fish") if (path := shutil.which(n))]
        shell = self.site.choice(shells) if self.site else "/bin/bash"
        script = (
            self.site.choice(["", "echo Welcome", "sleep 0.2; printf bye"]) if self.site else ""
        )
        accounts = self.lab.lab / "passwd"
        accounts.write_text(re.sub(r"(?m)^(root:.*:).*", rf"\g<1>{shell}", accounts.read_text()))
        for home in self.lab.lab.glob("home/n?"):
            for name in LOGIN_SCRIPTS:
                (home / name).parent.mkdir(parents=True, exist_ok=True)
                (home / name).write_text(script + "\n")
        self.history.append(f"({shell}: {script})")
        config = self.lab.lab / "home/login/.ssh/config"
        text = config.read_text().removesuffix(INTERACTIVE_CONFIG)
        if self.site and self.site.random() < 0.3:
            text += INTERACTIVE_CONFIG
            self.history.append("(RemoteCommand)")
        config.write_text(text)

    def count_logins(self) -> int:
        return sum(log.read_text().count("Accepted ") for log in self.lab.lab.glob("n?.log"))

    def submit(self, arguments: str) -> None:
        self.workers = max(3, self.workers)  # three nodes survive a cut
        self.machines = self.random.sample([1, 2, 3, 4], self.workers)
        command = f"weir launch ssh {arguments} --secret HUB_TOKEN "
        command += " ".join(f"gpu{n}" for n in self.machines)
        self.shell.run(command)
        self.weir("start", fails=True, says=f"has no {self.interpreter}")
        self.check_nothing_left()
        self.shell.run(f"{command} --setup '. {self.tools}/venv/activate'")
        logins = self.count_logins()
        self.weir("start")
        assert self.count_logins() - logins == self.workers

    def list_projects(self) -> Iterable[Path]:
        return self.lab.lab.glob(f"home/*/weir-launches/{self.name}-*/project")

    def toggle_machine(self, n: int, flags: str = "") -> None:
        self.weir(f"scale --{'remove' if n in self.machines else 'add'} gpu{n} {flags}")
        self.machines = sorted(set(self.machines) ^ {n})
        self.workers = len(self.machines)

    def scale(self) -> None:
        choices = [n for n in (1, 2, 3, 4) if self.workers > 2 or n not in self.machines]
        self.toggle_machine(self.random.choice(choices))

    def fail_to_scale(self) -> None:
        free = [n for n in (1, 2, 3, 4) if n not in self.machines]
        if not free:
            self.weir("scale --add 10.77.0.9", fails=True, says="nothing is changed")
            return
        marker = self.lab.lab / f"home/n{free[0]}/broken"  # this shows only once the worker runs
        marker.touch()
        self.weir(f"scale --add gpu{free[0]}", fails=True, says="the change is undone")
        marker.unlink()

    def cut(self) -> None:
        node = next(self.lab.lab.glob(f"home/*/weir-launches/{self.name}-*/node-0.pid"))
        self.lab.run(f"ssh {node.parents[2].name} kill -9 {int(node.read_text())}")
        retry(lambda: self.weir("status", says="starts it"))  # and any wait continues
        self.weir("start")
        n, began = self.random.choice(self.machines), time.time()
        self.lab.control("cut", n)
        self.weir("status", fails=None, says=f"does not answer: gpu{n}")
        if self.workers > 2 and self.random.random() < 0.5:
            self.weir(f"scale --remove gpu{n}", fails=True, says="--force")
            self.toggle_machine(n, "--force")
            self.lost_states.append((began, time.time()))
            self.check_running()  # no advice names the machine any longer
        self.lab.control("boot", n)
        if n not in self.machines:
            self.toggle_machine(n)
        self.weir("start")

    def disturb(self) -> None:
        """Freezes a worker until a wait has said so."""
        n = self.random.choice(self.machines)
        (file,) = self.lab.lab.glob(f"home/n{n}/weir-launches/{self.name}-*/worker-*.pid")
        log = self.lab.folder / f"{self.name}.log"
        waiter = self.shell.start(f"echo $$ >{log}; exec weir launch wait {self.launch} &>>{log}")
        self.lab.run(f"ssh n{n} /bin/kill -STOP {int(file.read_text())}")
        retry(lambda: self.lab.run(f"cat {log}", says=f"{file.stem} is lost"))
        self.lab.run(f"ssh n{n} /bin/kill -CONT {int(file.read_text())}")
        retry(lambda: self.lab.run(f"cat {log}", says=f"{file.stem} is back"))
        self.lab.run(f"kill $(head -n 1 {log})")
        waiter.communicate()

    def lose_machine(self) -> None:
        """Gives up a machine with a node and a worker, whose disk never returns."""
        for n in {1, 2, 3, 4} - set(self.machines):
            self.toggle_machine(n)
        folder = max(
            self.lab.lab.glob(f"home/*/weir-launches/{self.name}-*/node-*.pid"),
            key=lambda file: file.stat().st_mtime,
        ).parent
        self.lost = int(folder.parents[1].name.removeprefix("n"))
        self.lab.control("cut", self.lost)
        self.given_up = set(read_rounds(folder.glob("project/files/rounds-*")))
        self.seen -= self.given_up
        shutil.rmtree(folder)
        self.follow_advice(self.weir("status", fails=None), "scale", f"gpu{self.lost}")
        self.machines.remove(self.lost)
        self.workers -= 1
        self.lost_states.append((0, time.time()))

    def deliver(self) -> None:
        super().deliver()
        if self.lost:  # for the next sequence
            self.lab.control("boot", self.lost)

    def stop_without_a_machine(self) -> None:
        n = self.random.choice(self.machines)
        self.lab.control("cut", n)
        self.weir("stop")
        self.weir("wait", says="some results are missing")
        self.finish_waiter(0)
        self.delete()
        self.lab.control("boot", n)

    def check_cluster(self) -> None:
        processes = self.lab.run("ps -eo args").splitlines()
        assert sum(p.startswith("./weir worker") for p in processes) == self.workers, processes
        nodes = sum(p.startswith("./weir coordinator") for p in processes)
        assert nodes == 3 or nodes == self.workers == 2, processes

    def check_nothing_left(self) -> None:
        assert not list(self.lab.lab.glob(f"home/*/weir-launches/{self.name}-*"))
        assert "./weir " not in self.lab.run("ps -eo args")


class Slurm(Sequence):
    exported = "ALL"

    def vary_site(self) -> None:
        if not self.site:
            return
        self.exported = self.site.choice(["ALL", "NONE", "PATH,HUB_TOKEN"])
        self.history.append(f"(--export={self.exported})")
        if self.site.random() < 0.5:
            self.shell.variables |= {"SLURM_JOB_ID": "99999", "SLURM_MEM_PER_NODE": "500"}
            self.history.append("(inside a job)")
        if self.site.random() < 0.5:
            wrapper = self.lab.folder / f"{self.name}-bin/sbatch"
            wrapper.parent.mkdir()
            wrapper.write_text('#!/bin/sh\necho Welcome to cluster 3\nexec /usr/bin/sbatch "$@"\n')
            wrapper.chmod(0o755)
            self.shell.variables["PATH"] = f"{wrapper.parent}:{self.shell.variables['PATH']}"
            self.history.append("(sbatch greets)")
        if self.site.random() < 0.3:
            self.shell.variables["SRUN_EXPORT_ENV"] = "NONE"
            self.history.append("(SRUN_EXPORT_ENV)")

    def submit(self, arguments: str) -> None:
        options = ["--partition=other", "--time=50", "--job-name=mine", "--ntasks-per-node=1"]
        command = f"weir launch slurm {arguments} --workers {self.workers} --secret HUB_TOKEN"
        command += f" --nodes {self.random.choice([1, 3])} --sbatch=--export={self.exported}"
        if self.exported == "NONE":
            (self.lab.folder / "token").write_text(f"export HUB_TOKEN={TOKEN}\n")
            command += f" --setup '. {self.tools}/venv/activate; . {self.lab.folder}/token'"
        if self.random.random() < 0.5:
            self.shell.run(f"{command}; sbatch {' '.join(options)} {self.launch}/job.sbatch")
        else:
            self.shell.run(" --sbatch=".join([command, *options]))
            self.weir("start")

    def list_projects(self) -> Iterable[Path]:
        return [self.folder / "project"]

    def fail_to_scale(self) -> None:
        self.weir("scale --workers 5", fails=True, says="sbatch")

    def cut(self) -> None:
        names = self.lab.run("scontrol show hostnames $(squeue -h -o %N)").split()
        n = self.random.choice(names).removeprefix("n")
        restarts = self.lab.run("squeue -h -O RestartCnt")
        self.lab.control("cut", n)
        if is_brief := self.random.random() < 0.5:  # back before Slurm misses it
            self.lab.control("boot", n)
        retry(lambda: self.lab.run(f"(($(squeue -h -O RestartCnt) > {int(restarts)}))"))
        if not is_brief:
            self.lab.control("boot", n)

    def disturb(self) -> None:
        """Preempts the job, whose partition has a grace time."""
        restarts = self.lab.run("squeue -h -O RestartCnt")
        self.lab.run("srun --partition=urgent --nodes=4 --exclusive true")
        retry(lambda: self.lab.run(f"(($(squeue -h -O RestartCnt) > {int(restarts)}))"))

    def stop_without_a_machine(self) -> None:
        """A job does not outlive a machine, so this one reaches its time limit instead."""
        restarts = self.lab.run("squeue -h -O RestartCnt")
        self.lab.run("scancel --batch --signal=USR1 $(squeue -h -o %i)")
        retry(lambda: self.lab.run(f"(($(squeue -h -O RestartCnt) > {int(restarts)}))"))
        self.check_running()
        self.stop()

    def check_cluster(self) -> None:
        jobs = self.lab.run("squeue -h -o '%T %P %l %j %D'")
        assert jobs == f"RUNNING other 50:00 mine {self.workers}\n", jobs

    def check_nothing_left(self) -> None:
        assert not self.lab.run("squeue -h")


class Kubernetes(Sequence):
    interpreter = "python"

    def vary_site(self) -> None:
        """Gives the pods a sidecar whose name comes before those of weir's containers."""
        self.sidecar = {3: "classic", 4: "native"}.get(self.seed % 5, "no")
        proxy = {"name": "proxy", "image": IMAGE, "args": ["launch", "step", "idle"]}
        spec = {}
        if self.sidecar == "native":
            spec["initContainers"] = [proxy | {"restartPolicy": "Always"}]
        (self.project / "pod.json").write_text(json.dumps({"spec": spec}))
        self.history.append(f"({self.sidecar} sidecar)")

    def disturb(self) -> None:
        """Kills a worker, as the kernel does for lack of memory."""
        processes = self.lab.run("ps -eo pid,args")
        pid = re.findall(rf"(\d+) /weir worker --id={self.name}-", processes)[0]
        self.lab.run(f"kill -KILL {pid}")
        if self.sidecar == "classic":
            self.weir("wait", fails=True, says="weir launch start")
            self.finish_waiter(1)
            self.weir("start")

    def deliver(self) -> None:
        super().deliver()
        if self.sidecar == "no":
            return
        self.history.append("sweep")
        shell = replace(self.lab, folder=self.lab.folder / f"{self.name}-sweep")
        shell.folder.mkdir()
        shell.variables = {"PATH": self.shell.variables["PATH"]}
        (shell.folder / "s.yaml").write_text("clients: {count: 2}\nstop: {versions: 2}\n")
        shell.run(
            f"weir launch sweep s.yaml --over local.lr=0.1,0.3 --workers 2 --image {IMAGE} "
            f"--name s --namespace {self.name} --pod-patch '{self.project}/pod.json'; "
            "for verb in start wait delete; do weir launch $verb launches/s; done; "
            "test -s runs/s-1/table.md"
        )

    def inject_sidecars(self) -> None:
        self.kubectl(f"apply -f '{Path(__file__).with_name('sidecar.yaml')}'")
        self.kubectl(f"label namespace {self.name} sidecar=classic")
        probe = f"kubectl -n {self.name} run test --image={IMAGE} --dry-run=server -o yaml"
        retry(lambda: self.lab.run(probe, says="name: proxy"))

    def kubectl(self, command: str) -> str:
        return self.lab.run(f"kubectl -n {self.name} {command}")

    def submit(self, arguments: str) -> None:
        self.kubectl(f"create namespace {self.name}")
        if self.sidecar == "classic":
            self.inject_sidecars()
        self.kubectl(f"create secret generic hub --from-literal HUB_TOKEN={TOKEN}")
        self.kubectl("create quota claims --hard persistentvolumeclaims=7")
        self.lab.run(  # for the other shell
            'cp "$KUBECONFIG" elsewhere; export KUBECONFIG=elsewhere; '
            "kubectl config rename-context lab other"
        )
        command = f"weir launch kubernetes {arguments} --workers {self.workers} --image {IMAGE}"
        command += " --secret hub --storage-class lab --pod-patch pod.json"
        if self.random.random() < 0.5:
            self.shell.run(command)
            self.kubectl(f"apply -f {self.launch}/manifests.yaml")
        else:
            (self.project / "too-large-for-manifests").write_bytes(os.urandom(9 << 20))
            self.shell.run(f"{command} --namespace {self.name}")
            self.weir("start")

    def list_projects(self) -> Iterable[Path]:
        return self.lab.lab.glob(f"volumes/{self.name}.*/project")

    def fail_to_scale(self) -> None:
        claims = self.kubectl("get pvc -o name")
        self.weir("scale --workers 5", fails=True, says="exceeded quota")
        assert self.kubectl("get pvc -o name") == claims

    def cut_second(self) -> None:
        self.lab.control("cut")
        retry(lambda: self.weir("status", fails=None, says=f"taint node second {OUT_OF_SERVICE}"))
        self.weir("scale --workers 1", fails=True, says="does not answer")

    def boot_second(self) -> None:
        self.lab.control("boot")
        self.kubectl(f"taint node second {OUT_OF_SERVICE}-")

    def cut(self) -> None:
        self.cut_second()
        self.kubectl(f"taint node second {OUT_OF_SERVICE}")
        self.check_running()
        self.boot_second()

    def stop_without_a_machine(self) -> None:
        """The run ends on the first machine, while the workers' claims are on the lost one."""
        for role, avoided in ("node", "second"), ("worker", "kubelab"):
            self.kubectl(f"cordon {avoided}")
            self.kubectl(
                f"delete pods -l weir/role={role} --field-selector spec.nodeName={avoided}"
            )
            self.check_running()
            self.kubectl(f"uncordon {avoided}")
        self.cut_second()
        self.weir("stop")
        self.weir("wait", says="some results are missing")
        self.finish_waiter(0)
        self.delete()
        self.kubectl(f"taint node second {OUT_OF_SERVICE}")
        self.kubectl("wait jobs --all --for condition=Complete --timeout 5m")
        self.boot_second()

    def check_cluster(self) -> None:
        pods = self.kubectl("get pods --field-selector status.phase=Running -o name")
        assert (pods.count("-node-"), pods.count("-worker-")) == (3, self.workers), pods

    def check_nothing_left(self) -> None:
        assert not self.kubectl("get all,pvc,pdb,configmaps,secrets -l weir/run -o name")
