# kubectl apply -k . in a copy of this folder that holds sweep.yaml: a sweep's file, or one config. See docs/sweeps.md.
resources: [jobs.yaml]
generatorOptions: {disableNameSuffixHash: true}
configMapGenerator:
  - name: weir-sweep
    files: [sweep.yaml] # add the configs that it names
