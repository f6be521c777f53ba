# The only worker is killed for good, and the node's job relies on stop.time to end with the model so far.
trainer 'clients: {count: 1}' 'aggregate: {kind: fedasync}' 'evaluate: {by: node}' 'stop: {time: 10s}'
sed -i 's/^        client.state.*/        __import__("time").sleep(0.1)/' train.py
cluster_file a
flags=(--config run.yaml --cluster cluster.yaml --job)
weir coordinator "${flags[@]}" --id node &
node=$!
weir worker "${flags[@]}" --id a &
await 'grep -q "^0," nodes/run/node/run/updates.csv'
kill -KILL $!
status node wait $node
fact ends "$(field 'j["stopped_by"], j["versions"] > 0' <nodes/run/node/run/summary.json)"
status model test -s nodes/run/node/run/model.safetensors
