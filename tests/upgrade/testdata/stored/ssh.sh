# since: 0.6.0
# in-place
# slow
# Three launches over ssh were paused. Each of start, update and scale must bring its machines to today's build.
verbs=(start update scale)

store() {
	counting_trainer 'clients: {count: 2}' 'stop: {versions: 12}'
	sed -i "s|\"hold\"|\"$TOP/hold\"|; s|\"held\"|\"$TOP/held\"|" train.py
	mkdir ../127.0.0.{1,2}
	for i in "${!verbs[@]}"; do
		weir launch ssh run.yaml 127.0.0.1 --port $((PORT + 10 * i)) --name "${verbs[i]}"
		touch ../hold
		weir launch start "launches/${verbs[i]}"
		await '[[ -e ../held ]]'
		weir launch pause "launches/${verbs[i]}"
		rm ../hold ../held
	done
	replace_binaries
}

resume() {
	for verb in "${verbs[@]}"; do
		local flags=() machine=(../127.0.0.1/weir-launches/"$verb"-*)
		[[ $verb != scale ]] || flags=(--add 127.0.0.2)
		cp -r "$machine"/state/node-*/run "../rows-$verb"
		weir launch "$verb" "launches/$verb" "${flags[@]}"
		cmp "$WEIR_BINARY" "$machine/weir"
		weir launch wait "launches/$verb"
		weir launch delete "launches/$verb"
		require_rows "../rows-$verb" "runs/$verb-1"
		expect "the model after $verb" "$(final_x "runs/$verb-1")" 12
	done
}
