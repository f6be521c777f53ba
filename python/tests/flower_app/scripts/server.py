import signal
import sys

import flwr as fl
import task

signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
fl.common.logger.configure("server", filename="server.log")
models = []
history = fl.server.start_server(
    server_address="127.0.0.1:8080", config=task.CONFIG, strategy=task.make_strategy(models)
)
task.save(history, models)
