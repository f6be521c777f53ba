problem: {dataset: csv:ten.csv, model: {kind: mlp, hidden: [8]}}
clients: {count: 6}
aggregate: {kind: fedavg}
stop: {versions: 10}
