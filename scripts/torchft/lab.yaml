# Four sites on thin links. The nodes of weir, or torchft's lighthouse, are in the centre.
regions:
  - {name: centre, nodes: 3}
  - {name: sites, workers: 4, clients: 4, up: 1Mbit, down: 1Mbit}
between:
  - {regions: [centre, sites], latency: 10ms}
  - {regions: [sites, sites], latency: 10ms}
