"""The data of these scripts, from the folder that weir data get fills."""

import gzip
import os
from pathlib import Path

import numpy as np
import torch
from torch.utils.data import TensorDataset


def read_file(name: str) -> bytes:
    file = Path(os.environ.get("WEIR_DATA", "data"), name)
    return file.read_bytes() if file.exists() else gzip.decompress(Path(f"{file}.gz").read_bytes())


def load_fashion(part: str) -> TensorDataset:
    """Returns the images and labels of Fashion-MNIST's part `train` or `t10k`."""
    images = np.frombuffer(read_file(f"fashion-mnist/{part}-images-idx3-ubyte"), np.uint8)[16:]
    labels = np.frombuffer(read_file(f"fashion-mnist/{part}-labels-idx1-ubyte"), np.uint8)[8:]
    pixels = torch.tensor(images).view(-1, 1, 28, 28) / 90 - 0.8  # about mean 0 and variance 1
    return TensorDataset(pixels, torch.tensor(labels).long())


def load_plays() -> str:
    return read_file("shakespeare/input.txt").decode()
