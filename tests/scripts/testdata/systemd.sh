# What docs/cluster.md says of systemd, on a machine of its own: systemd_test.go.
set -ex -o pipefail
trap 'status=$?; journalctl --no-pager --lines 30 --output cat || true; systemctl --no-block exit $status' EXIT
await() { timeout 60 bash -c 'until weir status --at https://127.0.0.1:8080 --at https://127.0.0.2:8080 --keys /etc/weir/keys/operator --json 2>&1 | grep "$0"; do sleep .2; done' "$1"; }
nodes=(weir-coordinator@node-{1,2,3})

useradd --system weir
chown -R weir /etc/weir
systemctl start "${nodes[@]}"
sudo install -d -o weir -m 700 /var/lib/weir
sudo systemctl start weir-worker@worker-1
await '"version": [1-9]'

# A process that is killed is started again.
before=$(systemctl show -P MainPID weir-worker@worker-1)
kill -9 "$before"
until [[ $(systemctl show -P MainPID weir-worker@worker-1) != @(0|"$before") ]]; do sleep .1; done

systemctl stop weir-coordinator@node-2
tar -czf node-2.tar.gz -C /var/lib/weir/nodes/run node-2
systemctl start weir-coordinator@node-2

# Everything is lost but the backup.
systemctl stop "${nodes[@]}"
rm -r /var/lib/weir/nodes/run/*
tar -xzf node-2.tar.gz -C /var/lib/weir/nodes/run
sudo -u weir weir nodes rescue node-2 --dir /var/lib/weir/nodes/run/node-2
systemctl start weir-coordinator@node-2
await '"leader": "node-2"'
systemctl start weir-coordinator@node-1 weir-coordinator@node-3
await '"role": "follower"'

# A run that is over is not started again.
until weir nodes stop --config /etc/weir/run.yaml --cluster /etc/weir/cluster.yaml --keys /etc/weir/keys/operator; do sleep .2; done
while systemctl is-active "${nodes[@]}" weir-worker@worker-1; do sleep .2; done
if systemctl is-failed "${nodes[@]}" weir-worker@worker-1; then exit 1; fi

# The service of docs/runs.md. A restart of its units leaves the processes of a run alone.
echo 'FLAGS=--host 127.0.0.9:443' >/etc/weir/serve.env
systemctl start weir-serve
weir() { sudo -u weir WEIR_SERVICE=/var/lib/weir /usr/local/bin/weir "$@"; }
until weir members; do sleep .2; done
echo "INVITATION=$(weir invite st-mary | cut -d "'" -f 2)" >/etc/weir/join.env
systemctl start weir-join
until weir submit /etc/weir/run.yaml; do sleep .2; done
until review=$(weir allow | grep -o 'weir allow .*'); do sleep .2; done
$review
until weir runs team: | grep ', version [1-9]'; do sleep .2; done
before=$(cat /var/lib/weir/{,site/}runs/1/.pid)
systemctl restart weir-serve weir-join
until weir runs team: | grep ', version [1-9].* 1 of 1 site'; do sleep .2; done
[[ $(cat /var/lib/weir/{,site/}runs/1/.pid) == "$before" ]]
weir stop team:1
