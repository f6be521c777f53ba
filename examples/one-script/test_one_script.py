import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from weir.running import binary

DATA = Path(os.environ.get("WEIR_DATA", "data")).absolute()


@pytest.mark.full
@pytest.mark.parametrize(
    "command, library, data_set, written",
    [
        ("plain_loop.py --epochs 1", "torch", "fashion-mnist", "best.pt"),
        ("step_loop.py --steps 200 --validate-every 100", "torch", "shakespeare", "final.pt"),
        ("with_lightning.py --epochs 1", "lightning", "fashion-mnist", "checkpoints/best.ckpt"),
        ("with_transformers.py --passages 80", "transformers", "shakespeare", "checkpoints"),
    ],
)
def test_a_script_runs_alone_and_with_weir(tmp_path, command, library, data_set, written):
    module = pytest.importorskip(library)
    if not (DATA / data_set).exists():
        pytest.skip(f"set WEIR_DATA to the folder that has {data_set}")
    if library == "transformers":
        try:
            module.AutoConfig.from_pretrained("sentence-transformers/all-MiniLM-L6-v2")
        except OSError as error:
            pytest.skip(str(error))
    for script in Path(__file__).parent.glob("*.py"):
        shutil.copy(script, tmp_path)
    flags = ["--simulate=1,1,1,1", "--compare", "--out=run"]
    ended = subprocess.run(
        [binary(), "run", *flags, "--", sys.executable, *command.split()],
        cwd=tmp_path,
        env=os.environ | {"WEIR_DATA": str(DATA)},
        capture_output=True,
        text=True,
    )
    assert ended.returncode == 0 and "weir: warning:" not in ended.stderr, ended.stderr
    assert (tmp_path / written).exists()
    assert json.loads((tmp_path / "run/summary.json").read_text())["best_model"]
