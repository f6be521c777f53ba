# Tables that releases read in different ways. The rate is too small to move the model, so its loss changes only if its inputs do.
simulate() { # NAME DATASET [SETTING...]
	local sets=() set
	for set in "${@:3}"; do sets+=(--set "$set"); done
	local command=(weir sim run.yaml -q --out "runs/$1" --set "problem.dataset=$2" "${sets[@]}")
	if since 0.2.0; then
		"${command[@]}"
	else # 0.1.0 kept a checkpoint only of an unfinished run
		interrupt INT "[[ -e runs/$1/checkpoint.bin ]]" "${command[@]}" --set stop.versions=100000 --set local.steps=20000 --set checkpoint.every=1ms
	fi
}

write_plain() { # FILE...
	for file; do mkdir -p "$(dirname "$file")" && write_table a,b,label '{a},{b},{c}' ${#file} >"$file"; done
}

store() {
	printf '%s\n' 'problem: {dataset: "csv:plain.csv", model: {kind: mlp, hidden: [2]}, partition: {kind: iid}}' 'evaluate: {every: 1}' \
		'clients: {count: 2, speed: {kind: fixed, median: 50ms}}' 'local: {lr: 1.0e-30, steps: 1, batch: full}' 'aggregate: {kind: fedavg}' 'stop: {versions: 2}' >run.yaml
	write_plain plain.csv
	write_table Id,a,b,label '{i},{a},{b},{("no", "yes")[c]}' >id.csv
	write_table a,b,class '{a},{b},{i % (33 + i % 5)}' >codes.csv
	simulate id csv:id.csv
	simulate codes csv:codes.csv
	interrupt INT '(($(last_version runs/cluster) > 1))' weir up run.yaml "${small[@]}" --out runs/cluster --set problem.dataset=csv:id.csv \
		--set stop.versions=1000
	since 0.2.0 || return 0
	write_plain splits/{train,val}.csv
	simulate splits csv:splits
	weir sim run.yaml -q --out base --set local.lr=0.1
	write_table a,b,label '{10 * a},{b + 5},{c}' >scaled.csv
	simulate warm-start csv:scaled.csv problem.start=base/model.safetensors
	since 0.3.0 || return 0
	write_plain departments/{sales,ops,dev}.csv KDD{Train,Test}.csv
	write_table a,b,product_class '{a},{b},{i % (33 + i % 5)}' >products.csv
	python -c 'import pyarrow.csv, pyarrow.parquet as p
table = pyarrow.csv.read_csv("plain.csv")
p.write_to_dataset(table.add_column(0, "region", [[1, 2] * 60]), "regions", ["region"], basename_template="{i}.parquet")'
	simulate regions 'parquet:regions/*/*.parquet'
	simulate acronyms csv:KDDTrain.csv
	simulate products csv:products.csv
	since 0.5.0 || simulate departments csv:departments # later releases ask what dev.csv is
	since 0.4.0 || { write_plain checks/{stress_test,load}.csv && simulate checks csv:checks; }
}

# describe prints what a run's model does with its inputs: the loss on the test data and the training data, and the sizes of the clients.
describe() {
	python -I -S - "$(find_rows "$1")" <<-'END'
		import csv, sys
		versions, updates = (list(csv.DictReader(open(f"{sys.argv[1]}/{name}.csv"))) for name in ("versions", "updates"))
		newest = [row for row in versions if row["loss"]][-1]
		print(f'{float(newest["loss"]):.5g} {float(newest["window_loss"]):.5g}', sorted({row["samples"] for row in updates}))
	END
}

resume() {
	for config in runs/*/config.yaml; do
		local run=${config%/*} before
		before=$(describe "$run")
		if [[ $run == runs/cluster ]]; then extend up "$run" 12; else extend sim "$run" 2; fi
		expect "the reading of $run" "$(describe "$run")" "$before"
	done
}
