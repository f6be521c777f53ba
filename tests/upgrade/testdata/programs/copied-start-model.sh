# A launch is started, and its start model is overwritten for the next one while the job waits in the queue.
trainer 'clients: {count: 1}' 'aggregate: {kind: fedavg}' 'stop: {versions: 1}'
pretrain() { weir sim run.yaml -q --set "stop.versions=$1" --out "../pre-$1" && cp "../pre-$1/model.safetensors" ../base.safetensors; }
pretrain 5
weir launch slurm run.yaml --workers 1 --set "problem.start=$TOP/base.safetensors"
weir launch start launches/run
pretrain 20
run_job run
fact x "$(final_x runs/run-1)"
