# since: 0.8.0
# in-place
# slow
# weir run has trained half of a prepared script on two machines, and was paused.
export HOLD=$TOP/hold

store() {
	prepared_script
	mkdir ../127.0.0.{1,2}
	touch ../hold
	interrupt INT '[[ -e ../held ]]' weir run --hosts 127.0.0.1,127.0.0.2 --port "$PORT" -- python train.py
	weir launch pause launches/*
	rm ../hold ../held
	replace_binaries
}

resume() {
	cp -r ../127.0.0.1/weir-launches/*/state/node-*/run ../rows
	weir launch start launches/*
	weir launch wait launches/* --out ../results
	require_rows ../rows ../results
	require_trained ../results
	test -s ../results/output/last.pt
}
