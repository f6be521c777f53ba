#!/bin/bash
# One site of a run as a Slurm job that outlasts its time limit. See docs/multi-gpu.md. Its arguments are those of weir worker:
#
#	sbatch --nodes 2 --gpus-per-node 8 --cpus-per-task 64 --mem 500G --time 4:00:00 worker.sbatch \
#		--config run.yaml --cluster cluster.yaml --id site-1 --keys keys/site-1 --dir /shared/run/site-1
#
# The worker runs on the job's first node, and starts the ranks with the srun in problem.command. Its --dir must be on a
# file system that all nodes share. For rounds of more than four minutes, raise --signal below and DRAIN. Ask for
# the CPUs and memory of a node's ranks and their data loaders: by default they would all share one CPU.
#
#SBATCH --job-name=weir
#SBATCH --ntasks-per-node=1
#SBATCH --requeue
#SBATCH --open-mode=append
#SBATCH --signal=B:USR1@300
set -u

# Rank 0 must run beside the worker. Jobs that share a node get different ports.
export MASTER_ADDR=${MASTER_ADDR:-$(hostname)} MASTER_PORT=$((20000 + SLURM_JOB_ID % 10000))

# Since Slurm 22.05, srun does not inherit --cpus-per-task.
export SRUN_CPUS_PER_TASK=${SLURM_CPUS_PER_TASK:-1}

weir worker --drain "${DRAIN:-4m}" "$@" &
worker=$!

# Before the time limit the worker finishes its round and delivers it. Then the job returns to the queue.
requeue=
trap 'requeue=yes; kill -TERM "$worker"' USR1
# When Slurm preempts or cancels the job, it signals the worker too. This shell only has to wait for it.
trap : TERM

while :; do
	wait "$worker" # a signal interrupts this
	status=$?
	kill -0 "$worker" 2>/dev/null || break
done
if [[ $requeue ]]; then
	exec scontrol requeue "$SLURM_JOB_ID"
fi
exit "$status"
