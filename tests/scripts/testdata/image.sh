# Runs the commands of weir in a release's image, in namespaces of its own: image_test.go. Bubblewrap stands in for a
# container runtime, with the read-only root, the user and the volumes of the Kubernetes manifests.
set -ex -o pipefail
trap '(($? == 0)) || tail -n 8 ./*.log' EXIT
ip link set lo up
mkdir archive root volumes invitations
tar -xf "$1" -C archive
read -r layer home < <(python3 -c '
import json, platform
processor = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
[image] = [i for i in json.load(open("archive/manifest.json")) if i["RepoTags"][0].endswith(processor)]
config = json.load(open("archive/" + image["Config"]))["config"]
assert config["Entrypoint"] == ["/weir"] and config["User"] == "10001:10001", config
open("environment", "w").write(" ".join(config["Env"]))
print(image["Layers"][0], config["WorkingDir"])')
tar -xpf "archive/$layer" -C root
[[ $(stat -c %a root/tmp) == 1777 && $(stat -c %u "root$home") == 10001 && ! -e root/bin/sh ]]
(($(grep -c 'BEGIN CERTIFICATE' root/etc/ssl/certs/ca-certificates.crt) > 50))
mkdir root/{proc,dev,invitations} # a runtime creates its mount points

# pod NAME COMMAND... runs a command with the volume of a pod.
pod() {
	mkdir -p "volumes/$1"
	# shellcheck disable=SC2046 # one word for each variable
	env -i $(<environment) "$(type -P bwrap)" --unshare-user --uid 10001 --gid 10001 --cap-drop ALL --ro-bind root / --proc /proc --dev /dev \
		--tmpfs /tmp --bind "volumes/$1" "$home" --ro-bind invitations /invitations --chdir "$home" "${@:2}"
}
await() { until grep -q -- "$1" <<<"$("${@:2}" 2>&1)"; do ((SECONDS < 300)) && sleep .2 || return 1; done; }
invite() { pod server /weir invite "$@" | cut -d "'" -f 2; }

pod ada /weir init
pod ada /weir sim quickstart.yaml --quiet --set stop.versions=5 --out simulated
pod ada /weir up quickstart.yaml --set stop.versions=2 --set coordinator.nodes=1 --out cluster
pod ada /weir report simulated cluster

pod server /weir serve --host 127.0.0.1 --join-file /invitations/server 2>server.log &
await 'waiting for an invitation' cat server.log
pod server /weir serve --host 127.0.0.1 --init
await 'serves team' cat server.log
key=$(pod ada /weir login "$(invite ada --role submit)" | grep -o 'ada:[0-9a-f]*')
mkdir -p volumes/site/.weir/site
echo "{from: ['$key'], programs: any, data: shared}" >volumes/site/.weir/site/site.yaml
pod site /weir join "$(invite site)" 2>site.log &
await 'site *here' pod ada /weir members
pod ada /weir submit quickstart.yaml --set stop.versions=5
await 'team:1 .* done' pod ada /weir runs team:
pod ada /weir logs team:1
pod ada /weir fetch team:1

# This is what kubectl cp runs in a pod.
pod ada tar cf - "$home/runs/quickstart-1" | tar -xf -
cmp {".$home",volumes/ada}/runs/quickstart-1/model.safetensors
