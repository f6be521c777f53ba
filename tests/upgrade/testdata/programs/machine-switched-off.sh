# A nightly start finds one of two machines switched off. The other has clients.minimum clients.
trainer 'clients: {count: 2, minimum: 1}' 'aggregate: {kind: fedasync}' 'stop: {versions: 1000000}'
cluster_file a b
mkdir ../on
printf '%s\n' 'coordinator node on' 'worker a on' 'worker b off' >hosts
status start env "WEIR=$WEIR_BINARY" "$SOURCE/scripts/cluster" start --config run.yaml --insecure
is_running() { kill -0 "$(cat "../on/weir/$1.pid")" 2>/dev/null; }
await '! is_running a || grep -q "^0," ../on/weir/runs/run/node/run/updates.csv'
status trains is_running a
