#!/bin/bash
# Starts a Slurm cluster of two nodes in the current folder, from the packages that are unpacked in $WEIR_TOOLS/slurm, and sleeps.
# It must run in namespaces of its own (network, mounts, host name, processes), and leaves nothing outside them.
set -eu

mkdir -p slurm/{links/sbin,state}
for name in slurmctld slurmd slurmstepd; do
	ln -s "$name-wlm" "slurm/links/sbin/$name"
done
mount -t overlay overlay -o "lowerdir=$PWD/slurm/links:$WEIR_TOOLS/slurm/usr:/usr" /usr
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /sys/fs/cgroup
hostname localhost
ip link set lo up
ip address add 10.9.0.1/32 dev lo # without it, Slurm's resolver finds no address at all

# The spool holds Unix sockets, whose paths have at most 107 bytes: too few for a folder of pytest.
cat >"$SLURM_CONF" <<END
ClusterName=test
SlurmctldHost=localhost(127.0.0.1)
SlurmUser=root
AuthType=auth/none
CredType=cred/none
AuthInfo=cred_expire=10
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
KillWait=10
MessageTimeout=60
ReturnToService=2
SchedulerParameters=sched_interval=1,batch_sched_delay=0
SlurmdParameters=config_overrides
StateSaveLocation=$PWD/slurm/state
SlurmdSpoolDir=/run/spool-%n
SlurmdPidFile=/run/slurmd-%n.pid
SlurmdLogFile=$PWD/slurm/slurmd-%n.log
SlurmctldLogFile=$PWD/slurm/slurmctld.log
NodeName=n1 NodeHostname=localhost NodeAddr=127.0.0.1 Port=17001 CPUs=2
NodeName=n2 NodeHostname=localhost NodeAddr=127.0.0.1 Port=17002 CPUs=2
PartitionName=all Nodes=ALL Default=YES State=UP
END
echo CgroupPlugin=cgroup/v1 >"$(dirname "$SLURM_CONF")/cgroup.conf"
slurmctld -D &
slurmd -D -N n1 &
slurmd -D -N n2 &
touch slurm/started
wait
