# since: 0.5.0
# in-place
# slow
# One Slurm launch was only made, and another has finished. The release that made them is gone.
store() {
	counting_trainer 'clients: {count: 2}' 'stop: {versions: 3}'
	for name in made finished; do weir launch slurm run.yaml --workers 1 --name $name; done
	run_job finished
}

resume() {
	if since 0.7.0; then # the digest of an earlier launch covers weir's defaults too
		weir launch slurm run.yaml --workers 1 --name made # the same command changes nothing
	fi
	weir launch start launches/made
	run_job made
	if since 0.6.0; then # a launch of 0.5.0 has no copy of its config
		keeping_rows runs/finished-1 extend_launch finished
		expect 'the extended model' "$(final_x runs/finished-1)" 6
	fi
	for name in made finished; do
		weir launch wait launches/$name
		weir launch delete launches/$name
		require_count runs/$name-1
		expect "the states of $name" "$(ls runs/$name-1/clients | wc -l)" 2
	done
}

extend_launch() {
	weir launch update "launches/$1" --set stop.versions=6
	run_job "$1"
}
