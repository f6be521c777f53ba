# What every program can use. It runs in an empty project, with the build under test as weir and as the Python package.
# SOURCE is that build's repository, and PORT the first of four free ports. A failed command fails the check.
set -eu
export TOP=$PWD PATH=$PWD/bin:$PATH OMP_NUM_THREADS=1 PYTHONDONTWRITEBYTECODE=1
mkdir -p bin project
cd project

fact() { echo "$1: ${*:2}" >>"$TOP/facts"; }

# status makes a command's exit status a fact.
status() { # NAME COMMAND...
	local code=0
	"${@:2}" || code=$?
	fact "$1" $code
}

await() { until eval "$1" 2>/dev/null; do sleep .1; done; }

# field prints a Python expression of the JSON on stdin, which is called j.
field() { python -c "import json, sys; j = json.load(sys.stdin); print($1)"; }

final_x() { field 'round(j["metrics"]["x"]["final"])' <"$1/summary.json"; }

# trainer writes run.yaml with more lines, and a trainer that adds 1 to the model in each round.
trainer() {
	cat >train.py <<-'END'
		import numpy as np, weir
		class T(weir.Trainer):
		    metrics = {"x": "up"}
		    def samples(self, client): return 10 + 5 * client
		    def start(self): return {"x": np.zeros(4, np.float32)}
		    def evaluate(self, model): return {"x": float(model["x"][0])}
		    def work(self, client, model, round):
		        client.state["rounds"] = client.state.get("rounds", 0) + 1
		        return {"x": model["x"] + 1}, weir.Report(loss=1.0, samples=10)
		if __name__ == "__main__":
		    weir.serve(T)
	END
	printf '%s\n' 'problem: {kind: program, command: [python, train.py], processes: 1}' "$@" >run.yaml
}

# cluster_file writes one node, and a worker for each client.
cluster_file() { # WORKER...
	local i=0 id
	echo "nodes: [{id: node, host: 127.0.0.1, raft: $PORT, nats: $((PORT + 1)), routes: $((PORT + 2)), http: $((PORT + 3))}]"
	echo workers:
	for id; do echo "  - {id: $id, clients: $((i++))}"; done
} >cluster.yaml

tool() { { echo '#!/bin/bash'; cat; } >"$TOP/bin/$1" && chmod +x "$TOP/bin/$1"; }

# Slurm has one machine, and its queue moves only with run_job.
tool srun <<'END'
n=1
while [[ $1 == -* ]]; do [[ $1 != --ntasks=* ]] || n=${1#*=}; shift; done
for ((i = 0; i < n; i++)); do SLURM_PROCID=$i SLURM_LOCALID=$i SLURM_NODEID=0 SLURM_STEP_NUM_NODES=1 "$@" & done
wait
END
tool sbatch <<<'echo $PORT'
for name in squeue scontrol scancel; do tool $name </dev/null; done
run_job() { SLURM_JOB_ID=$PORT SLURM_CPUS_PER_TASK=1 bash "launches/$1/job.sbatch" >>"launches/$1/job.log" 2>&1; }

# A machine of ssh is a folder in TOP. One without a folder is switched off.
tool ssh <<'END'
while [[ $1 == -* ]]; do [[ $1 != -G ]] || exit 0; [[ $1 != -o ]] || shift; shift; done
cd "$TOP/$1" 2>/dev/null || { echo "ssh: connect to host $1 port 22: No route to host" >&2; exit 255; }
HOME=$PWD exec sh -c "${*:2}"
END
tool scp <<'END'
while [[ $1 == -* ]]; do [[ $1 != -o ]] || shift; shift; done
cp -r "${@:1:$#-1}" "$TOP/$(tr : / <<<"${!#}")"
END

