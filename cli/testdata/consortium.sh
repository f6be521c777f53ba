# The machines of docs/consortium.md, for pages_test.go. Each is a home folder, and the servers have addresses on loopback.
unset WEIR_SERVICE
top=$PWD subnet=127.$((RANDOM % 250 + 1)).$((RANDOM % 250)).
declare -A pids
trap '(($? == 0)) || tail -n 5 "$top"/*.log; kill "${pids[@]}" || true; wait' EXIT

on() { HOME=$top/$1 "${@:2}"; }
invitation() { cut -d "'" -f 2 "$top/$1.invitation"; }

# await TEXT COMMAND... repeats a command until it prints a text.
await() {
	local out - began=$SECONDS
	set +x
	until out=$("${@:2}" 2>&1) && grep -q -- "$1" <<<"$out"; do
		((SECONDS - began < 300)) && ! grep -q '^team:.* failed ' <<<"$out" || { echo "never $1, but: $out" && return 1; }
		sleep .5
	done
}
await_run() { await "^$1 .* done " on ada weir runs team:; }

# start NAME COMMAND... starts the process of a machine, and waits until it is a member.
start() {
	HOME=$top/$1 "${@:2}" >"$1.log" 2>&1 &
	pids[$1]=$!
	await 'serves team\|is connected' cat "$1.log"
}

# lose NAME kills a server, and removes its folder.
lose() {
	kill -9 "${pids[$1]}"
	wait "${pids[$1]}" || true
	rm -r "${top:?}/$1"
}

# join NAME COMMAND... gives a site the page's site.yaml, and starts it.
join() {
	mkdir -p "$1/.weir/site"
	sed "s|/srv/heart|$top/$1/heart|; s|ada:[0-9a-f]*|$(grep -o 'ada:[0-9a-f]*' ada.login)|" site.yaml >"$1/.weir/site/site.yaml"
	start "$@" "$(invitation "$1")"
}

# table ROWS prints patients who are ill if they are old and have a high blood pressure.
table() {
	awk -v rows="$1" 'BEGIN {
		srand(rows); print "age,pressure,diagnosis"
		for (; rows > 0; rows--) { a = int(35 + 40 * rand()); p = int(90 + 80 * rand()); print a "," p "," (2 * a + p > 240) }
	}'
}
mkdir -p {oslo,bern}/heart
table 300 >oslo/heart/train.csv
table 90 >oslo/heart/test.csv
table 100 >bern/heart/train.csv
table 40 >bern/heart/test.csv
