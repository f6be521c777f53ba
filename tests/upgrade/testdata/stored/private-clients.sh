# since: 0.3.0
# slow
# A cluster with client-level privacy was killed. Making a published version again would spend its privacy twice.
store() {
	write_table a,b,label '{a},{b},{c}' >plain.csv
	printf '%s\n' 'problem: {dataset: "csv:plain.csv", model: {kind: logistic}, partition: {kind: iid}}' 'aggregate: {kind: fedbuff, size: 2}' \
		'clients: {count: 6, concurrency: 0, speed: {kind: fixed, median: 300ms}}' 'privacy: {kind: client, epsilon: 8, clip: 0.1}' \
		'stop: {versions: 36}' >run.yaml
	weir up run.yaml "${small[@]}" --out ../whole
	summary ../whole 'j["privacy"]["epsilon"]' >epsilon.txt
	rm -r ../whole
	interrupt KILL '(($(last_version run) > 5))' weir up run.yaml "${small[@]}" --record frames --out run
}

resume() {
	keeping_rows run weir up --resume run -q
	weir replay run
	expect versions "$(summary run 'j["versions"]')" 36
	expect epsilon "$(summary run 'j["privacy"]["epsilon"]')" "$(<epsilon.txt)"
}
