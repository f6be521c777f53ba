# since: 0.3.0
# in-place
# slow
# A team's service: a server, a person, and a site that has spent its privacy budget.
as() { WEIR_SERVICE=$TOP/$1 weir "${@:2}"; }
invite() { as server invite "$@" | grep -o "https://[^']*" | head -n 1; }

serve() { as server serve --host 127.0.0.1:8443 & }

join() { # EPSILON
	mkdir -p ../site/site
	echo "{data: shared, programs: any, from: ['$(<../person.txt)'], leaves: {epsilon: $1}}" >../site/site/site.yaml
	WEIR_SERVICE=$TOP/site weir join "$(<../invitation.txt)" &
	site=$!
	await 'as ada members | grep -q "^site .*\bhere\b"'
}

submit() { # RESULT
	local address
	address=$(as ada submit run.yaml --quiet)
	await "as ada runs team: | grep -Eq '^$address .*:[0-9]{2} +(done|failed|stopped)'"
	as ada runs team: | grep "^$address .*$1" || fail "want '$1' in: $(as ada runs team:)"
}

list_charges() { as site allow --budget | grep -o '[0-9.]*[0-9]' | xargs; }

store() {
	private_trainer
	printf '%s\n' 'problem: {kind: program, command: [python, train.py], processes: 1}' 'clients: {count: 1}' 'aggregate: {kind: fedasync}' \
		'privacy: {kind: sample, epsilon: 2, rate: 0.1, rounds: 3}' 'stop: {versions: 100}' >run.yaml
	serve
	await 'invitation=$(invite ada --role submit) && [[ $invitation ]]'
	as ada login "$invitation" | grep -Eo 'ada:[0-9a-f]{32}' | head -n 1 >../person.txt
	invite site >../invitation.txt
	join 2
	as site allow --budget
	submit '3 versions, stopped by budget'
	list_charges >../charges.txt
	as ada fetch team:1 --out ../fetched
}

resume() {
	serve
	join 2
	expect "the site's account" "$(list_charges)" "$(<../charges.txt)"
	as ada fetch team:1 --out ../again
	require_rows ../fetched ../again
	cmp ../{fetched,again}/model.safetensors
	submit "of this site's privacy budget"
	kill $site && wait $site || true
	join 8
	submit '3 versions, stopped by budget'
}
