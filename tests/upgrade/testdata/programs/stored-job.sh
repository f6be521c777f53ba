# since: 0.5.0
# The release has made one Slurm launch, and has also run and fetched another.
trainer 'clients: {count: 2}' 'aggregate: {kind: fedavg}' 'stop: {versions: 2}'
for name in made fetched; do released launch slurm run.yaml --workers 1 --name $name; done
status repeated weir launch slurm run.yaml --workers 1 --name made
for name in made fetched; do run_job $name; done
status wait weir launch wait launches/made
for name in made fetched; do
	status delete-$name weir launch delete launches/$name
	fact results-$name "$(final_x runs/$name-1)" "$(ls runs/$name-1/clients | xargs)"
done
