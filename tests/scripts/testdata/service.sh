# The session of docs/runs.md on hosts of the lab, in namespaces of its own: service_test.go.
set -ex -o pipefail
PS4='+ ${SECONDS}s '
trap '(($? == 0)) || tail -n 8 ./*.log' EXIT
mkdir -p /run/netns bin builds
mount -t tmpfs none /run/netns
ln -s "$WEIR" bin/weir
ln -s "$SCRIPTS/jail" bin/weir-jail
PATH=$PWD/bin:$PATH
"$SCRIPTS/lab" up --nodes 3 --workers 6 --clients 6

declare -A host=([srv1]=node-1 [srv2]=node-2 [srv3]=node-3 [ada]=operator [st-mary]=worker-1 [karolinska]=worker-2
	[refuses]=worker-3 [reviews]=worker-4 [off]=worker-5 [proxied]=worker-6)
address() { awk -v h="${host[$1]}" '$1 == h { print $2 }' lab/hosts; }
on() { WEIR_SERVICE=$PWD/$1 ip netns exec "lab-${host[$1]}" "${@:2}"; }
# start NAME COMMAND starts a machine. All have one copy of the build, to save space.
start() {
	mkdir -p "$1/site"
	ln -s "$PWD/builds" "$1/"
	ln -s "$PWD/builds" "$1/site/"
	eval "on $1 $2 >$1.log 2>&1 &"
	await 'serves team\|is connected' cat "$1.log"
}
await() {
	local text began=$SECONDS -
	set +x
	until text=$("${@:2}" 2>&1 || true) && grep -q -- "$1" <<<"$text"; do
		((SECONDS - began < 120)) || { echo "never $1, but: ${text: -2000}" && return 1; }
		sleep .1
	done
	grep -m 1 -- "$1" <<<"$text"
}
shows() { await "$1" on ada weir runs team:; }
allow() { await 'weir allow ' on "$1" weir allow && eval "on $1 $(on "$1" weir allow | grep -o 'weir allow .*')"; }

start srv1 "weir serve --host $(address srv1):443"
for server in srv2 srv3; do
	start $server "$(on srv1 weir invite $server --role server | sed "s/HOST/$(address $server):443/")"
done
eval "on ada $(on srv1 weir invite ada --role submit)" | tee login

# One host reaches nothing but a proxy, which allows only HTTPS.
printf 'Port 3128\nConnectPort 443\nMaxClients 200\n' >proxy.conf
on ada tinyproxy -d -c proxy.conf >proxy.txt &
for server in srv{1,2,3}; do on proxied ip route add prohibit "$(address $server)"; done
proxied='env HTTPS_PROXY=http://10.77.0.250:3128'
for site in st-mary karolinska refuses reviews off; do start $site "$(on srv1 weir invite $site)"; done
start proxied "$proxied $(on srv1 weir invite proxied)"
await '^6$' eval 'on ada weir members | grep -c "site *here"'
sed -i "s/^from: \[\]/from: ['ben:$(printf %032d 0)']/" refuses/site/site.yaml
sed -i 's/^wrap: \[\]/wrap: [weir-jail, --]/' st-mary/site/site.yaml
"$SCRIPTS/lab" cut "${host[off]}"

# The trainer tells what it can reach, where it is asked to.
mkdir chest
c++ -O1 -o chest/trainer "$SCRIPTS/../examples/languages/trainer.cpp"
cat >chest/train <<END
#!/bin/bash
cat ../../keys/nats.seed ../../../../key.pem >/dev/null 2>&1 && echo it has keys || echo it has no keys
timeout 9 bash -c ": >/dev/tcp/$(address srv2)/443" 2>/dev/null && echo it has a network || echo it has no network
exec ./trainer
END
chmod +x chest/train
cat >chest/chest.yaml <<END
problem: {kind: program, command: [./train], dtype: float64}
clients: {count: 6, minimum: 3}
local: {lr: 2, epochs: 2}
aggregate: {kind: fedfix, window: 200ms}
stop: {time: 1h}
END
on ada weir submit chest/chest.yaml
shows 'team:1 .* queued .* are reviewing a new program; off is offline; refuses refused the run (submitter ada:.* is not listed under from in site.yaml)'
for site in st-mary karolinska proxied; do allow $site; done
shows 'team:1 .* running .* version [1-9].* 3 of 6 sites: reviews is reviewing a new program; off is offline; refuses refused the run'
on ada weir top team:1
on ada weir submit chest/chest.yaml --set local.lr=1 --set stop.time=2s
shows 'team:2 .* queued *behind team:1 at st-mary, karolinska, proxied'
cat st-mary/site/runs/1/state/trainers/0.log karolinska/site/runs/1/state/trainers/0.log >reached
printf 'it has no keys\nit has no network\nit has keys\nit has a network\n' | diff - reached

# The others come late, and a server is lost.
allow reviews
"$SCRIPTS/lab" heal "${host[off]}"
allow off
shows 'team:1 .* 5 of 6 sites'
"$SCRIPTS/lab" cut "${host[srv1]}"
for client in 0 1 3 4 5; do await "^$client,.*,admitted," tail -n 50 srv2/runs/1/state/run/updates.csv; done
on ada weir stop team:1
"$SCRIPTS/lab" heal "${host[srv1]}"
on ada weir fetch team:1
weir report runs/chest-1
weir calibrate runs/chest-1 --out measured.yaml
shows 'team:2 .* done'

# The jail changes no bit.
for site in st-mary karolinska; do
	on ada weir submit chest/chest.yaml --sites $site --set clients.minimum=1 --set clients.count=1 --set 'aggregate={kind: fedavg}' \
		--set stop.versions=20 --quiet >run
	shows "$(<run) .* done"
	grep model_digest "$(on ada weir fetch "$(<run)")/summary.json" >$site.digest
done
diff st-mary.digest karolinska.digest

# Ten sites behind the proxy.
for site in behind-{0..9}; do
	host[$site]=${host[proxied]}
	mkdir -p $site/site
	echo "{programs: any, from: ['$(grep -o 'ada:[0-9a-f]*' login)']}" >$site/site/site.yaml
	start $site "$proxied $(on srv2 weir invite $site)"
done
await '^10$' eval 'on ada weir members | grep -c "^behind.* here"'
on ada weir submit chest/chest.yaml --sites "$(echo behind-{0..9} | tr ' ' ,)" --set clients.minimum=0 --set 'aggregate={kind: fedavg}' \
	--set stop.versions=20
shows 'team:5 .* done *20 versions'
