import flwr as fl
import task

models = []
history = fl.simulation.start_simulation(
    client_fn=lambda cid: task.Client(int(cid)),
    num_clients=3,
    config=task.CONFIG,
    strategy=task.make_strategy(models),
    client_resources={"num_cpus": 1, "num_gpus": 1},
)
task.save(history, models)
