# A job waits for another that writes its start model. Last night's model is still there when the launch is made.
trainer 'clients: {count: 1}' 'aggregate: {kind: fedavg}' 'stop: {versions: 1}'
pretrain() { weir sim run.yaml -q --set "stop.versions=$1" --out "../pre-$1" && cp "../pre-$1/model.safetensors" ../base.safetensors; }
launch() { weir launch slurm run.yaml --workers 1 --set "problem.start=$TOP/base.safetensors" --sbatch=--dependency=afterok:41; }
pretrain 5
launch
pretrain 20
status repeated launch
run_job run
status wait weir launch wait launches/run
fact x "$(final_x runs/run-1)"
status delete weir launch delete launches/run
