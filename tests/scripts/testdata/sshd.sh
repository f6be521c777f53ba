#!/bin/bash
# Runs scripts/cluster against three machines that are network namespaces, each with a home folder of its own and with the
# sshd that is unpacked in $SSHD. It must run in namespaces of its own (network, mounts, processes), in an empty folder.
set -euo pipefail
cluster=$(dirname "$0")/../../../scripts/cluster
work=$PWD

mount -t overlay overlay -o "lowerdir=$SSHD/usr:/usr" /usr
mount -t tmpfs tmpfs /run
mkdir -p /run/{sshd,netns} /run/home/.ssh
printf 'root:*:0:0::/run/home:/bin/sh\nsshd:*:100:65534::/run/sshd:/bin/false\n' >passwd
mount --bind passwd /etc/passwd
ssh-keygen -q -t ed25519 -N '' -f host-key
ssh-keygen -q -t ed25519 -N '' -f /run/home/.ssh/id_ed25519
cp /run/home/.ssh/id_ed25519.pub authorized
echo "* $(cat host-key.pub)" >/run/home/.ssh/known_hosts
cat >sshd.conf <<END
HostKey $work/host-key
AuthorizedKeysFile $work/authorized
StrictModes no
PasswordAuthentication no
PidFile none
Subsystem sftp internal-sftp
SetEnv PYTHONPATH=${PYTHONPATH:-} OMP_NUM_THREADS=1
END
ip link set lo up
ip link add switch type bridge
ip address add 10.9.0.100/24 dev switch
ip link set switch up
for n in 1 2 3; do
	ip netns add "h$n"
	ip link add "to$n" type veth peer name eth0 netns "h$n"
	ip link set "to$n" master switch up
	ip netns exec "h$n" sh -ec "ip address add 10.9.0.$n/24 dev eth0; ip link set eth0 up; ip link set lo up
		mount -t tmpfs tmpfs /run/home; exec /usr/sbin/sshd -D -e -f $work/sshd.conf" 2>"sshd-$n.log" &
done
for n in 1 2 3; do
	timeout 30 sh -c "until ssh -o BatchMode=yes 10.9.0.$n true 2>/dev/null; do sleep .2; done" || { cat "sshd-$n.log" && exit 1; }
done

# expect runs a command, and wants its exit status and a pattern in its output.
expect() { # STATUS PATTERN COMMAND...
	local status=0
	"${@:3}" >"$work/out" 2>&1 || status=$?
	echo "${SECONDS}s: ${*:3}"
	cat "$work/out"
	[[ $status == "$1" ]] && grep -qE "$2" "$work/out" || { echo "exit status $status; want $1, and $2" && exit 1; }
}

mkdir -p 'my project/lib' && cd 'my project'
cat >cluster.yaml <<END
nodes: [{id: node-1, host: 10.9.0.1}, {id: node-2, host: 10.9.0.2}, {id: node-3, host: 10.9.0.3}]
workers: [{id: worker-1, clients: 0-1}, {id: worker-2, clients: 2-3}]
END
cat >hosts <<END
coordinator node-1 10.9.0.1 --record frames
coordinator node-2 10.9.0.2
coordinator node-3 10.9.0.3
worker worker-1 10.9.0.1
worker worker-2 10.9.0.2
END
echo 'FACTOR = 0.9' >'lib/net.py'
cat >train.py <<END
import numpy as np
import weir
from lib.net import FACTOR


class Shrink(weir.Trainer):
    metrics = {"loss": "down"}

    def samples(self, client):
        return 10

    def start(self):
        return {"x": np.ones(3, "f4")}

    def work(self, client, model, round):
        return {"x": FACTOR * model["x"]}, weir.TrainResult(loss=1.0, samples=10)

    def evaluate(self, model):
        return {"loss": float(model["x"][0])}


weir.serve(Shrink)
END
cat >first.yaml <<END
problem: {kind: program, command: [$PYTHON, train.py], processes: 1}
clients: {count: 4}
stop: {versions: 20}
evaluate: {every: 1}
END
"$WEIR" keys make cluster.yaml >/dev/null

expect 0 'first is started' "$cluster" start --config first.yaml
expect 0 'first has ended' "$cluster" wait
expect 1 'node-3 has finished' "$cluster" status # so that a loop on it ends
expect 0 'first has ended at version 20' "$cluster" collect
expect 0 '^node-2 worker-2 $' ssh 10.9.0.2 'find weir -name nats.seed -o -name ca.key | sort | cut -d/ -f3 | tr "\n" " "'
expect 0 'first' "$WEIR" report collected
expect 0 '^worker-2 ' "$WEIR" logs collected
expect 0 'perfetto' "$WEIR" trace collected
expect 0 'make 20 versions' "$WEIR" replay collected
expect 0 'loss' "$WEIR" evaluate collected
expect 0 'weir predict' "$WEIR" calibrate collected --out machines.yaml
expect 0 . "$WEIR" predict machines.yaml collected/config.yaml --seeds 1
cp collected/versions.csv "$work/first.csv"

# A second run; a third cannot start beside it; stop and start continue it.
expect 2 'the run first has ended' "$cluster" start --config first.yaml
expect 0 'second is started' "$cluster" start --config first.yaml --set name=second --set stop.versions=100000000
expect 2 'second still runs' "$cluster" start --config first.yaml --set name=third
timeout 120 sh -c 'until [ "$(ssh 10.9.0.3 cat weir/runs/second/node-3/run/versions.csv | wc -l)" -gt 5 ]; do sleep .5; done'
expect 0 'second is paused' "$cluster" stop
expect 1 'worker-1 does not run: it was stopped' "$cluster" status
expect 0 'second is unfinished' "$cluster" collect
expect 1 'second is paused' "$cluster" wait
cmp collected/earlier/first-1/versions.csv "$work/first.csv"
expect 0 'loss' "$WEIR" evaluate collected

# The finished run refuses another config, keeps its record, and can be trained further.
expect 2 'seed: 2 here, 1 in the run' "$cluster" start --config first.yaml --resume --set seed=2 --set stop.versions=30
expect 0 . "$cluster" stop
expect 0 'first has ended at version 20' "$cluster" collect --run first --out again
cmp again/versions.csv "$work/first.csv"
expect 0 started "$cluster" start --config first.yaml --resume --set stop.versions=30
expect 0 'first has ended' "$cluster" wait
expect 0 'first has ended at version 30' "$cluster" collect --out again

# A worker outlives the nodes while it exports the model.
cat >export.py <<END
import time
from pathlib import Path

import torch
import weir


class Model(torch.nn.Linear):
    def save_pretrained(self, folder):
        time.sleep(20)
        Path(folder).mkdir(exist_ok=True)
        Path(folder, "bias.txt").write_text(str(self.bias.item()))


class Shift(weir.Trainer):
    metrics = {"loss": "down"}

    def setup(self, run):
        self.model = Model(1, 1)

    def samples(self, client):
        return 10

    def work(self, client, round):
        self.model.bias.data += 1
        return weir.TrainResult(loss=1.0, samples=10)

    def evaluate(self):
        return {"loss": self.model.bias.item()}


weir.serve(Shift)
END
sed s/train.py/export.py/ first.yaml >export.yaml
expect 0 started "$cluster" start --config export.yaml
expect 0 'export has ended' "$cluster" wait
expect 0 'export has ended' "$cluster" collect --out exported
expect 0 '[0-9]' cat exported/export/bias.txt

# As in docs/cluster.md: reserved clients join late, a client moves to a new worker, and another is retired.
await_client() { # CLIENT WORKER
	timeout 120 ssh 10.9.0.3 "until grep -qs 'committed.*client\": $1[,}]' weir/$2.log; do sleep .5; done"
}
stop_worker() { # WORKER
	timeout 120 ssh 10.9.0.3 "kill \$(cat weir/$1.pid); until [ -s weir/runs/late/$1.exit ]; do sleep .5; done"
}
printf 'problem: {kind: none, dim: 10}\nclients: {count: 4, minimum: 2}\nstop: {time: 1h}\n' >late.yaml
grep -v worker-2 hosts >now
expect 0 started "$cluster" start --config late.yaml --hosts now
timeout 120 sh -c 'until [ "$(ssh 10.9.0.3 cat weir/runs/late/node-3/run/versions.csv | wc -l)" -gt 5 ]; do sleep .5; done'
echo 'worker worker-2 10.9.0.3 --log-level debug' >>now
expect 0 started "$cluster" start --config late.yaml --hosts now
await_client 3 worker-2
stop_worker worker-2
cp cluster.yaml two-workers.yaml
sed -i 's/clients: 2-3}/clients: 2}, {id: worker-3, clients: 3}/' cluster.yaml
echo 'worker worker-3 10.9.0.3 --log-level debug' >>now
expect 0 worker-3 "$WEIR" keys add cluster.yaml
expect 0 started "$cluster" start --config late.yaml --hosts now
await_client 3 worker-3
stop_worker worker-3
expect 0 retired "$WEIR" nodes retire 3 --config late.yaml --cluster cluster.yaml --keys keys/operator
expect 0 'late is paused' "$cluster" stop --hosts now
mv two-workers.yaml cluster.yaml
expect 0 . "$WEIR" keys add cluster.yaml

# A program that fails is told from one that has finished.
rm lib/net.py
expect 1 'ModuleNotFoundError' sh -c '"$0" start --config first.yaml --set name=broken; "$0" wait' "$cluster"
expect 0 . "$cluster" stop
