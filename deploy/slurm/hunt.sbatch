#!/bin/sh
#SBATCH --job-name=fencepost-hunt
#SBATCH --output=shard-%a.log
#SBATCH --open-mode=append
#SBATCH --requeue

# Usage: sbatch --array=1-N hunt.sbatch N HUNT_ARGUMENTS...
# N is an argument because the array is smaller when single tasks are submitted again.
shard=${SLURM_ARRAY_TASK_ID:?submit with --array=1-N}
shards=${1:?pass the number of shards}
shift

fencepost hunt "$@" --shard "$shard/$shards" --json "shard-$shard.json" --resume --threads "${SLURM_CPUS_PER_TASK:-1}"
code=$?
# A finding (1) or an inconclusive shard (5) is a result, which `merge` judges.
case $code in 1 | 5) ;; *) exit $code ;; esac
