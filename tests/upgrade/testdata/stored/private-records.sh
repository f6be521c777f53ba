# since: 0.3.0
# slow
# A cluster with record-level privacy was killed. Its clients may train only the rounds that their budgets have left.
store() {
	private_trainer
	printf '%s\n' 'problem: {kind: program, command: [python, train.py], processes: 1}' 'clients: {count: 3, speed: {kind: fixed, median: 400ms}}' \
		'privacy: {kind: sample, epsilon: 2, rate: 0.1, rounds: 8}' 'aggregate: {kind: fedasync, max_norm: 1.5x}' 'stop: {versions: 100}' >run.yaml
	weir sim run.yaml -q --out ../whole
	describe_privacy ../whole >privacy.txt
	rm -r ../whole rounds.txt
	hold_and_interrupt KILL weir up run.yaml "${small[@]}" --record frames --out run
}

describe_privacy() { summary "$1" 'j["stopped_by"], j["privacy"]["epsilon"], j["privacy"]["noise_multiplier"]'; }

resume() {
	keeping_rows run weir up --resume run -q
	weir replay run
	expect 'the privacy' "$(describe_privacy run)" "$(<privacy.txt)"
	# The round that the kill has cut short was paid for too.
	(($(wc -l <rounds.txt) < 3 * 8)) || fail 'an interrupted round was not charged'
	(($(sort rounds.txt | uniq -c | sort -n | awk 'END { print $1 }') <= 8)) || fail 'a client has trained beyond its budget'
}
