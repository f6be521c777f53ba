# What the scripts of stored folders can use, besides ../prelude.bash. Each script defines two functions, which run in the project:
# store with a release's build, and resume with today's build in the files that store has left. VERSION is the release's.

since() { [[ $(printf '%s\n' "$1" "$VERSION" | sort -V | head -n 1) == "$1" ]]; }

fail() { echo "$*" >&2 && exit 1; }

expect() { [[ $2 == "$3" ]] || fail "$1 is $2, want $3"; } # WHAT GOT WANT

summary() { field "$2" <"$1/summary.json"; } # RUN EXPRESSION

# find_rows prints the folder with a run's tables, which is a node's while a cluster has not finished.
find_rows() { if [[ -e $1/versions.csv ]]; then echo "$1"; else echo "$1/nodes/node-1/run"; fi; }

last_version() { cat "$(find_rows "$1")/versions.csv" 2>/dev/null | awk -F , '{ last = $1 } END { print last + 0 }'; }

# interrupt runs a command until a condition holds, and then sends it a signal.
interrupt() { # SIGNAL CONDITION COMMAND...
	set -m # otherwise a job ignores SIGINT
	"${@:3}" &
	set +m
	await "$2 || ! kill -0 $!"
	kill "-$1" $! || fail "it has ended by itself: ${*:3}"
	wait $! || true
}

# hold_and_interrupt stops a run whose trainer waits, from some version on, while the file hold exists.
hold_and_interrupt() { # SIGNAL COMMAND...
	touch hold
	interrupt "$1" '[[ -e held ]] && sleep 1' "${@:2}" # the other clients' updates arrive meanwhile
	sleep .5
	rm hold held
}

# keeping_rows runs a command that continues a run, and requires that each cell of the stored versions and their updates stays.
keeping_rows() { # RUN COMMAND...
	local stored
	stored=$(mktemp -d "$TOP/rows.XXXX")
	cp "$(find_rows "$1")"/{versions,updates}.csv "$stored"
	weir report "$1" >/dev/null
	"${@:2}"
	require_rows "$stored" "$1"
}

require_rows() { # EARLIER LATER
	python -I -S - "$@" <<-'END'
		import csv, sys
		for name in "versions.csv", "updates.csv":
		    before, after = ([row for row in csv.DictReader(open(f"{folder}/{name}"))] for folder in sys.argv[1:])
		    while before and (before[-1]["version"] in ("0", "") or None in before[-1].values()):  # uncommitted, or cut off
		        before.pop()
		    assert len(after) >= len(before), f"{name} had {len(before)} rows, and has {len(after)}"
		    for line, (old, new) in enumerate(zip(before, after), 2):
		        changed = {k: (v, new.get(k)) for k, v in old.items() if v and k != "wall" and new.get(k) != v}
		        assert not changed, f"{sys.argv[2]}/{name}:{line} has changed: {changed}"
	END
}

# extend continues a run of weir sim or weir up for some more versions.
extend() { # sim|up RUN VERSIONS
	local end=$(($(last_version "$2") + $3))
	keeping_rows "$2" weir "$1" --resume "$2" -q --set stop.versions=$end
	expect "the last version of $2" "$(summary "$2" 'j["versions"]')" $end
}

# write_table prints a header and 120 rows. The format is a Python f-string of the row's number i, two inputs a and b, and its class c.
write_table() { # HEADER FORMAT [SEED]
	python -I -S -c "import random; random.seed(${3:-1}); print('$1')
for i in range(120): c = random.randrange(2); a, b = round(random.gauss(c, 1), 2), round(random.gauss(0, 1), 2); print(f'''$2''')"
}

# counting_trainer writes run.yaml with more lines, and a trainer that fails unless the model, its clients' states and its
# arguments are those that it has left. Each synchronous round adds 1.
counting_trainer() {
	cat >train.py <<-'END'
		import pathlib, time
		import numpy as np, weir
		class Counter(weir.Trainer):
		    metrics = {"x": "up"}
		    def setup(self, run): self.args = repr(sorted(run.args.items()))
		    def samples(self, client): return 10
		    def start(self): return {"x": np.zeros(4, np.float32)}
		    def evaluate(self, model): return {"x": float(model["x"][0])}
		    def work(self, client, model, round):
		        while round.version >= 5 and pathlib.Path("hold").exists():
		            pathlib.Path("held").touch()
		            time.sleep(0.05)
		        rounds, args = client.state.get("rounds", 0), client.state.setdefault("args", self.args)
		        assert rounds == round.version == model["x"][0] and args == self.args, (rounds, round.version, model, args, self.args)
		        client.state["rounds"] = rounds + 1
		        return {"x": model["x"] + 1}, weir.Report(loss=1.0, samples=10)
		weir.serve(Counter)
	END
	printf '%s\n' 'problem: {kind: program, command: [python, train.py], processes: 1, args: {rate: 2.0, rows: 1e3}}' \
		'aggregate: {kind: fedavg}' 'evaluate: {every: 1}' "$@" >run.yaml
}

require_count() { expect "the model of $1" "$(final_x "$1")" "$(summary "$1" 'j["versions"]')"; }

# The flags of weir up for few processes.
small=(-q --coordinators 1 --workers 1)

# private_trainer writes a trainer with record-level privacy, which notes its rounds in rounds.txt.
private_trainer() {
	cat >train.py <<-'END'
		import pathlib, time
		import torch, weir
		class Line(weir.Trainer):
		    def setup(self, run):
		        torch.manual_seed(1)
		        self.x, self.model = torch.randn(900, 2), torch.nn.Linear(2, 1)
		    def samples(self, client): return 100 * 3 ** int(client)
		    def evaluate(self): return {"loss": (self.model(torch.ones(2)) - 2).square().item()}
		    def work(self, client, round):
		        while round.version >= 12 and pathlib.Path("hold").exists():
		            pathlib.Path("held").touch()
		            time.sleep(0.05)
		        print(client.id, file=open("rounds.txt", "a"))
		        points = torch.utils.data.TensorDataset(self.x[: self.samples(client.id)])
		        losses = lambda batch: (self.model(batch[0])[:, 0] - batch[0].sum(1)).square()
		        return weir.train_private(self.model, torch.optim.SGD(self.model.parameters(), 0.05), points, round, losses)
		weir.serve(Line)
	END
}

# prepared_script writes a script of 160 steps. It waits in its second half while the file $HOLD exists, or hold in its folder.
prepared_script() {
	cat >train.py <<-'END'
		import os, pathlib, sys, time
		import torch, weir
		torch.manual_seed(0)
		x, model = torch.randn(160, 8), torch.nn.Linear(8, 1)
		optimizer = torch.optim.AdamW(model.parameters(), 0.1)
		scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 160)
		loader = weir.prepare(model, optimizer, torch.utils.data.DataLoader(x, 4, shuffle=True), scheduler)
		measure = lambda x: (model(x) - x.sum(1, keepdim=True)).square().mean()
		hold = pathlib.Path(os.environ.get("HOLD", "hold"))
		def take_step(batch):
		    while scheduler.last_epoch > 90 and hold.exists():
		        hold.with_name("held").touch()
		        time.sleep(0.05)
		    optimizer.zero_grad()
		    measure(batch).backward()
		    optimizer.step()
		    scheduler.step()
		if "steps" in sys.argv:
		    for step, batch in loader.steps(160, every=40):
		        take_step(batch)
		        if (step + 1) % 40 == 0:
		            loader.report(val_loss=measure(x))
		else:
		    for epoch in loader.epochs(4):
		        for batch in loader:
		            take_step(batch)
		        loader.report(val_loss=measure(x))
		torch.save(model.state_dict(), "last.pt")
	END
}

# require_trained is for a run of prepared_script, whose first loss is about 8.
require_trained() { expect "the end of $1" "$(summary "$1" 'j["steps"], j["metrics"]["val_loss"]["final"] < 0.5')" '160 True'; }

# replace_binaries saves the room of the release's weir on the machines of ssh. In its place comes a program that only names
# the release, so a command fails if it leaves a machine with that weir. The same goes for the Python package.
replace_binaries() {
	for file in "$TOP"/127.*/weir-launches/*/weir; do
		rm "$file"
		printf '#!/bin/sh\n[ "$*" = "launch step build" ] && echo "%s"\n' "$(weir --version)" >"$file"
		chmod +x "$file"
		if [[ -d ${file%/*}/site-packages ]]; then
			rm -r "${file%/*}"/site-packages/*
			echo "raise ImportError('the package of $VERSION')" >"${file%/*}/site-packages/weir.py"
		fi
	done
}
