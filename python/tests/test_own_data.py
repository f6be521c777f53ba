"""Workers whose trainers know only their own data are weighted by their own sizes."""

import subprocess
import sys

import pytest

import weir
from weir.running import binary

SIZES = [2000, 600, 200, 60]

# Each process takes the next free site, and states that site's size for every client.
TRAINER = f"""
import os, numpy as np, weir
class Site(weir.Trainer):
    def setup(self, run):
        for self.site, self.rows in enumerate({SIZES}):
            try:
                return os.mkdir(f"site-{{self.site}}")
            except FileExistsError:
                pass
    def samples(self, client):
        return self.rows
    def start(self):
        return {{"x": np.zeros(4, np.float32)}}
    def work(self, client, model, round):
        return {{"x": np.eye(4, dtype=np.float32)[self.site]}}, weir.Report(1.0, self.rows)
    def evaluate(self, model):
        return {{"loss": 1.0}}
weir.serve(Site)
"""


def test_fedavg_weighs_sites_by_their_own_sizes(tmp_path):
    (tmp_path / "train.py").write_text(TRAINER)
    (tmp_path / "run.yaml").write_text(f"""
problem: {{kind: program, command: [{sys.executable}, train.py], processes: 1}}
clients: {{count: 4, concurrency: 4, speed: {{kind: fixed, median: 20ms}}}}
aggregate: {{kind: fedavg}}
coordinator: {{nodes: 1}}
stop: {{versions: 1}}
""")
    try:
        arguments = [binary(), "up", "run.yaml", "--workers", "4", "--quiet", "--out", "run"]
        subprocess.run(arguments, cwd=tmp_path, check=True, timeout=300)
    except FileNotFoundError as error:
        pytest.skip(str(error))
    expected = [size / sum(SIZES) for size in SIZES]
    assert weir.read(tmp_path / "run").model()["x"] == pytest.approx(expected, abs=1e-6)
