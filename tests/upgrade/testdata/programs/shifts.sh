# The two sites of an asynchronous run take turns.
trainer 'clients: {count: 2, minimum: 1}' 'aggregate: {kind: fedasync}' 'stop: {versions: 1000000}'
sed -i 's/^        client.state.*/        __import__("time").sleep(0.1)/' train.py
cluster_file a b
flags=(--config run.yaml --cluster cluster.yaml)
has_trained() { grep -q "^$1," nodes/run/node/run/updates.csv; }
is_paused() { weir status --at "http://127.0.0.1:$((PORT + 3))" --json | grep -q '"code": *"restart"'; }
weir coordinator "${flags[@]}" --id node &
weir worker "${flags[@]}" --id a &
await 'has_trained 0'
kill $!
wait $!
weir worker "${flags[@]}" --id b &
await 'has_trained 1 || is_paused'
status second-site-trains has_trained 1
