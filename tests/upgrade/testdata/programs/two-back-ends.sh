# A Makefile prepares one config for the lab's machines, for Slurm and for Kubernetes.
trainer 'clients: {count: 4}' 'stop: {versions: 5}'
status ssh weir launch ssh run.yaml 127.0.0.1 127.0.0.2
status slurm weir launch slurm run.yaml
status job test -e launches/run/job.sbatch
weir launch kubernetes run.yaml --name pods --image example.org/weir:1
status repeated weir launch kubernetes run.yaml --name pods --image example.org/weir:1
status changed weir launch kubernetes run.yaml --name pods --image example.org/weir:1 --set local.lr=0.5
