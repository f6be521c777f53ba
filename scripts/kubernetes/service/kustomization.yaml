# kubectl apply -k . in this folder: three servers of a team's service. See docs/containers.md.
resources: [service.yaml]
