# since: 0.2.0
# in-place
# slow
# The queue of one machine, which was switched off with a finished, a running and a waiting run.
export WEIR_SERVICE=$TOP/service
serve() {
	weir serve --runs 1 &
	await 'weir runs local: >/dev/null'
}

store() {
	counting_trainer 'clients: {count: 2}' 'stop: {versions: 8}' 'checkpoint: {every: 1ms}'
	sed -i "s|\"hold\"|\"$TOP/hold\"|; s|\"held\"|\"$TOP/held\"|" train.py
	serve
	weir submit run.yaml --sim
	weir logs local:1 --follow
	touch ../hold
	for _ in 2 3; do weir submit run.yaml --sim; done
	await '[[ -e ../held ]]'
	weir fetch local:1 --out ../fetched
}

resume() {
	rm ../hold
	serve
	for number in 1 2 3; do
		weir logs local:$number --follow
		weir fetch local:$number --out ../run-$number
		expect "the model of run $number" "$(final_x ../run-$number)" 8
	done
	require_rows ../fetched ../run-1
}
