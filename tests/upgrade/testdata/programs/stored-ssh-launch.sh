# since: 0.6.0
# The release has started and paused a launch over ssh. Its machines keep that release's weir.
trainer 'clients: {count: 2}' 'aggregate: {kind: fedavg}' 'stop: {versions: 1000000}'
sed -i 's/^        client.state.*/&; __import__("time").sleep(0.1); open("saved.txt", "w").close()/' train.py
mkdir ../127.0.0.1
released launch ssh run.yaml 127.0.0.1 --port "$PORT"
released launch start launches/run
await 'ls ../127.0.0.1/weir-launches/*/state/worker-0/client-{0,1}.state'
released launch pause launches/run
for verb in start stop wait delete; do status $verb weir launch $verb launches/run; done
fact results "$(cd runs/run-1 && ls clients/* files/*/*.txt | xargs)"
