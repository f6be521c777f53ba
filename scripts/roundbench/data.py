"""Makes the data of gpt.py and resnet.py without a network.

python scripts/roundbench/data.py FOLDER             tokens of the installed Python source
python scripts/roundbench/data.py FOLDER ARCHIVE     CIFAR-10, from PART/LABEL/NAME.jpg in a tar
"""

import random
import sys
import sysconfig
import tarfile
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image
from tokenizers import ByteLevelBPETokenizer

SOURCE_BYTES, VOCABULARY = 130_000_000, 8192


def write_tokens(folder: Path) -> None:
    files = sorted(Path(sysconfig.get_path("purelib")).rglob("*.py"))
    random.Random(0).shuffle(files)
    texts, size = [], 0
    for file in files:
        if size < SOURCE_BYTES and 2000 < file.stat().st_size < 200_000:
            texts.append(file.read_text(errors="replace"))
            size += len(texts[-1])
    tokenizer = ByteLevelBPETokenizer()
    tokenizer.train_from_iterator(texts[: len(texts) // 25], VOCABULARY, show_progress=False)
    parts = [
        np.array(encoded.ids, np.int16)
        for first in range(0, len(texts), 1000)
        for encoded in tokenizer.encode_batch(texts[first : first + 1000])
    ]
    train, held_out = parts[: -len(parts) // 40], parts[-len(parts) // 40 :]
    np.savez(folder / "code.npz", train=np.concatenate(train), held_out=np.concatenate(held_out))


def write_images(folder: Path, archive: str) -> None:
    parts: dict[str, list[tuple[str, Any]]] = {"train": [], "test": []}
    with tarfile.open(archive) as tar:
        for member in tar:
            if member.name.endswith(".jpg") and (file := tar.extractfile(member)):
                part, label, _ = member.name.split("/")
                parts[part].append((label, np.asarray(Image.open(file).convert("RGB"))))
    classes = sorted({label for label, _ in parts["test"]})
    for part, rows in parts.items():
        images, labels = np.stack([x for _, x in rows]), [classes.index(name) for name, _ in rows]
        np.savez(folder / f"cifar-{part}.npz", images=images, labels=labels)


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    (out := Path(sys.argv[1])).mkdir(parents=True, exist_ok=True)
    if len(sys.argv) == 3:
        write_images(out, sys.argv[2])
    else:
        write_tokens(out)
