import argparse
from pathlib import Path

import flwr as fl
import task

parser = argparse.ArgumentParser()
parser.add_argument("--partition-id", type=int, required=True)
number = parser.parse_args().partition_id
fl.client.start_client(server_address="127.0.0.1:8080", client=task.Client(number).to_client())
Path(f"client-{number}.done").touch()
