# Workers run a PyTorch trainer, in the image that the Containerfile beside this builds. For this, use
# the run.yaml beside this, and add to the kustomization.yaml above: components: [torch]
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: batch/v1
      kind: Job
      metadata: {name: weir-worker}
      spec:
        template:
          spec:
            containers:
              - name: weir
                image: weir-torch:latest
                resources: {requests: {cpu: "1", memory: 2Gi}} # for a GPU, add limits: {nvidia.com/gpu: 1}
