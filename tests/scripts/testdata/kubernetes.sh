#!/bin/bash
# Follows docs/containers.md on the Kubernetes of tests/launch/kubelab, and injects faults. The page's commands begin their lines.
#
#	tests/scripts/testdata/kubernetes.sh PYTHON [PART]...
#
# PYTHON must have PyTorch. The parts are the functions part_* below. If KUBELAB names a lab that runs and has had this
# script before, it is reused.
# shellcheck disable=SC2016 # await and the pods expand their commands themselves
set -euo pipefail
repository=$(cd "$(dirname "$0")/../../.." && pwd)
python=$1
shift
parts=(first broken faults sweep service)

fail() { echo "FAILED: $*" >&2 && exit 1; }

await() { # SECONDS COMMAND
	local deadline=$((SECONDS + $1))
	until eval "$2" >await.log 2>&1; do
		((SECONDS < deadline)) || fail "$2: $(cat await.log && kubectl get pods)"
		sleep 2
	done
}

# refuse wants a command to fail, and to say why.
refuse() { # PATTERN COMMAND...
	! "${@:2}" >refusal.log 2>&1 || fail "${*:2} has succeeded"
	grep -Eq -e "$1" refusal.log || fail "${*:2}: $(cat refusal.log)"
}

start() { weir launch kubernetes train.yaml --image example.org/weir-torch:1 --workers 4 --name "$@" && kubectl apply -f "launches/$1/manifests.yaml"; }
find_version() { weir launch status launches/second | grep -oP 'version \K\d+' | head -n 1; }
await_progress() { await 120 'v=$(find_version)' && await 120 '(($(find_version) >= v + 3))'; }
await_workers() { await 180 "(($1 == \$(kubectl logs -l weir/role=worker --tail=-1 | grep -c 'joined the run')))" && await_progress; }
want_nothing_left() { await 90 '! kubectl get all,pvc,pdb,secrets,configmaps -o name | grep -v -e service/kubernetes -e kube-root-ca'; }

part_first() {
weir launch kubernetes train.yaml --image example.org/weir-torch:1 --workers 4
kubectl apply -f launches/train/manifests.yaml
	refuse 'not fetched' weir launch delete launches/train
weir launch wait launches/train
	weir evaluate runs/train-1 | tee evaluation
	grep -Eq 'test_accuracy +(0\.[6-9]|1\.)' evaluation || fail "the model has not learnt"
	refuse 'its own --name' weir launch kubernetes train.yaml --image example.org/weir-torch:1 --workers 4 --set local.lr=0.5
weir launch delete launches/train
	want_nothing_left
}

part_broken() {
	local began
	cp train.py train.txt
	for fault in 's/^        losses = \[\]/        raise ValueError("a bug")/;ValueError: a bug' '1i import absent_package;absent_package'; do
		sed "${fault%;*}" train.txt >train.py
		began=$SECONDS
		start broken
		refuse "${fault#*;}" timeout 300 weir launch wait launches/broken
		echo "RESULT: the wait has failed after $((SECONDS - began)) s: $(cat refusal.log)"
		weir launch delete launches/broken
	done
	mv train.txt train.py
	want_nothing_left
}

# The edited trainer counts its rounds in client.state, and leaves a file.
part_faults() {
	local leader
	sed -i 's/^        losses = \[\]/&\n        client.state["rounds"] = client.state.get("rounds", 0) + 1\n        open("note", "w").close()\n        __import__("time").sleep(0.4)/' train.py
	sed -i 's/^stop: .*/stop: {versions: 100000}\naggregate: {kind: fedavg}/; s/^clients: .*/clients: {count: 8, concurrency: 8}/' train.yaml
weir launch kubernetes train.yaml --image example.org/weir-torch:1 --workers 4 --name second
kubectl apply -f launches/second/manifests.yaml
	await_workers 4
weir launch status launches/second
	leader=$(kubectl exec second-node-0 -c weir -- /weir status --at https://second-node-0.second-node:8080 --keys /operator --json | jq -r .leader)
	kubectl delete pod "$leader" --grace-period=1
	await_progress
	pod=$(kubectl get pods -l job-name=second-worker-1 -o jsonpath='{.items[0].metadata.name}')
	kubectl create --raw "/api/v1/namespaces/default/pods/$pod/eviction" -f - <<<'{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'"$pod"'"}}'
	await 120 '! kubectl get pod "$pod"'
	await_workers 4

	# Another machine launches another config under the same name.
	weir launch kubernetes train.yaml --image example.org/weir-torch:1 --workers 4 --name second --set local.lr=0.5 --out launches/other
	refuse 'immutable|Forbidden' kubectl apply -f launches/other/manifests.yaml
	refuse 'another launch' weir launch wait launches/other
	weir launch delete launches/other --force
	kubectl rollout status statefulset/second-node --timeout=3m
	kubectl patch statefulset/second-node --type=json -p '[{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--set=local.lr=0.5"}]'
	await 120 'kubectl logs second-node-2 -c weir --previous | grep "another run"'
	sleep 30
	[[ $(kubectl get statefulset/second-node -o jsonpath='{.status.readyReplicas} {.status.updatedReplicas}') == '2 1' ]] || fail "$(kubectl get pods)"
	await_progress
	echo "RESULT: a wrong config has cost one node"
	kubectl apply -f launches/second/manifests.yaml
	kubectl delete pod second-node-2
	kubectl rollout status statefulset/second-node --timeout=3m

weir launch scale launches/second --workers 5
	await_workers 5
	weir launch scale launches/second --workers 3
	await_workers 3
weir launch stop launches/second
weir launch wait launches/second
	test -e runs/second-1/files/second-worker-0/note
	"$python" - <<-'END'
		import weir
		run = weir.read("runs/second-1")
		u = run.updates()
		for client in range(8):
		    own = u["client"] == client
		    rounds, counted = u["seq"][own & (u["version"] > 0)], run.client(client).state["rounds"]
		    print(f"RESULT: client {client}: {own.sum()} updates, {len(rounds)} committed, {counted} in client.state")
		    assert len(set(rounds)) == len(rounds) and 0 <= counted - len(rounds) <= 1 and len(rounds) > 15  # the stop may cut one round
	END
weir launch delete launches/second
	want_nothing_left
}

part_sweep() {
weir launch sweep quickstart.yaml --over local.lr=0.1,0.3 --seeds 2 --image example.org/weir-torch:1 --workers 4
kubectl apply -f launches/quickstart-sweep/manifests.yaml
weir launch wait launches/quickstart-sweep
	weir sweep quickstart.yaml --over local.lr=0.1,0.3 --seeds 2 --quiet --out runs/plain | diff - runs/quickstart-sweep-1/table.md
	test -s runs/quickstart-sweep-1/report.html
weir launch delete launches/quickstart-sweep
	want_nothing_left
}

part_service() {
kubectl apply -k scripts/kubernetes/service
until kubectl exec weir-0 -- /weir version; do sleep 2; done
kubectl exec weir-0 -- /weir serve --host weir-0.weir --init
kubectl wait --for=condition=Ready pod/weir-0 --timeout=5m
mkdir invitations && for pod in weir-1 weir-2; do kubectl exec weir-0 -- /weir invite $pod --role server | cut -d "'" -f 2 >invitations/$pod; done
kubectl create secret generic weir-invitations --from-file invitations
	kubectl annotate pods -l app=weir refresh=1 # the secret then arrives at once
	kubectl wait --for=condition=Ready pods -l app=weir --timeout=5m
	echo 'limits: {processes: 1}' >site.yaml
invitation=$(kubectl exec weir-0 -- /weir invite oslo | cut -d "'" -f 2)
weir launch site "$invitation" --policy site.yaml --image example.org/weir-torch:1
kubectl apply -f launches/site-oslo/manifests.yaml
	await 120 'kubectl exec weir-0 -- /weir members | grep "oslo .* here"'
	kubectl delete pod site-oslo-0
	await 120 'kubectl logs site-oslo-0 -c weir | grep "oslo is connected"'
	kubectl exec site-oslo-0 -- /weir allow

	kubectl delete pvc/state-weir-0 pod/weir-0
	await 120 'kubectl logs weir-0 | grep -i wait'
kubectl exec weir-1 -- /weir invite weir-0 --role server | cut -d "'" -f 2 >invitations/weir-0
kubectl create secret generic weir-invitations --from-file invitations --dry-run=client -o yaml | kubectl apply -f -
	kubectl annotate pod weir-0 refresh=2
	kubectl wait --for=condition=Ready pod/weir-0 --timeout=5m
	refuse 'identity' weir launch delete launches/site-oslo
	weir launch delete launches/site-oslo --force
	kubectl delete -k scripts/kubernetes/service && kubectl delete secret weir-invitations && kubectl delete pvc -l app=weir
	want_nothing_left
}

if [[ ${1:-} == --inside ]]; then
	shift
	weir init >/dev/null
	sed -i 's/command: \[[^,]*/command: [python/; s/count: 100/count: 8/; s/versions: 200/versions: 30/' train.yaml
	sed -i 's/^stop: .*/stop: {versions: 5}/' quickstart.yaml
	mkdir runs && ln -s "$repository/scripts" scripts
	for part; do
		echo "== $part, after $SECONDS s"
		"part_$part"
	done
	echo "== passed after $SECONDS s"
	exit
fi

work=$(mktemp -d)
lab=$repository/tests/launch/kubelab
if [[ ${KUBELAB:-} ]]; then
	trap 'rm -rf "$work"' EXIT
else
	export KUBELAB=$work/lab
	trap '"$lab" down && rm -rf "$work"' EXIT
	"$lab" up
fi
site=$work/root/usr/local/lib/$("$python" -c 'import sys; print("python%d.%d" % sys.version_info[:2])')/site-packages
mkdir -p "$site" "$work/root/"{etc,usr/bin} "$work/project"
(cd "$repository" && export CGO_ENABLED=0 && go build -o "$work/root/weir" ./cmd/weir && go build -o "$work/root/usr/bin/tar" ./scripts/imagetar)
cp -r "$repository/python/weir" "$site"
echo 'weir:x:10001:10001::/var/lib/weir:/sbin/nologin' >"$work/root/etc/passwd"
chmod -R a+rX "$work/root" && tar -C "$work/root" -cf "$work/weir.tar" .
[[ -e $KUBELAB/python.tar ]] || "$python" "$repository/tests/scripts/testdata/python_layer.py" "$KUBELAB/python.tar"
"$lab" load weir:latest "$work/weir.tar"
"$lab" load example.org/weir-torch:1 "$KUBELAB/python.tar" "$work/weir.tar"
(($#)) || set -- "${parts[@]}"
cd "$work/project"
PATH=$work/root:$(dirname "$python"):$PATH PYTHONPATH=$repository/python "$lab" run "$repository/tests/scripts/testdata/kubernetes.sh" "$python" --inside "$@"
