// Package slurm runs a launch as one Slurm job, with a task for each worker.
//
// All processes keep their files in the launch's folder, which every machine must see. Job is what the job's
// own steps do; the backend calls sbatch, squeue, scontrol and scancel.
package slurm
