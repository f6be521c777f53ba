"""What docs/data.md says of NumPy arrays and of the trained model."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from weir.running import binary

PAGE = Path(__file__, "../../../docs/data.md").resolve()


def test_page(tmp_path, monkeypatch, capsys):
    try:
        program = Path(binary()).resolve()
    except FileNotFoundError as error:
        pytest.skip(str(error))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "weir").symlink_to(program)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    text = PAGE.read_text().partition("\n## Public data sets\n")[0]  # they come by the network
    for name, content in re.findall(r"```\w+ (own.yaml|flowers.csv)\n(.*?)```", text, re.S):
        (tmp_path / name).write_text(content)
    names = {}
    for language, block in re.findall(
        r"```(python|sh)\n(.*?)```", text.partition("\n## NumPy arrays\n")[2], re.S
    ):
        if language == "sh":
            subprocess.run(block, shell=True, check=True, capture_output=True)
            continue
        for package in re.findall(r"^import (torch)$", block, re.M):
            pytest.importorskip(package)
        exec(block, names)
    numpy, reported, torch = map(float, capsys.readouterr().out.split())
    assert numpy == torch == pytest.approx(reported)
    assert reported > 0.8
