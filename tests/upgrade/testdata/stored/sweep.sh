# A sweep gets another seed, and keeps the runs that it has.
sweep() { weir sweep run.yaml --over local.lr=0.1,0.3 --seeds "$1" --out grid -q; }

store() {
	write_table a,b,label '{a},{b},{c}' >plain.csv
	printf '%s\n' 'problem: {dataset: "csv:plain.csv", model: {kind: logistic}, partition: {kind: iid}}' 'clients: {count: 2}' \
		'aggregate: {kind: fedavg}' 'stop: {versions: 3}' >run.yaml
	sweep 1
}

resume() {
	sha256sum grid/*/{versions.csv,model.safetensors} >../stored.txt
	expect 'the number of runs in the report' "$(weir report $(dirname grid/*/summary.json) --json | field 'len(j["runs"])')" 2
	sweep 2
	sha256sum --quiet --check ../stored.txt
}
