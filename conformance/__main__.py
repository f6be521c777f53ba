"""Runs the conformance suite: by default cells in which every value occurs."""

from __future__ import annotations

import argparse
import collections
import os
import shutil
import sys
import sysconfig
import tempfile
import textwrap
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatchcase
from pathlib import Path

from conformance import composed, endings, habits, matrix, scripts
from conformance.composed import ComposedCell
from conformance.endings import EndingCell
from conformance.habits import HabitCell
from conformance.matrix import Cell
from conformance.runner import AnyCell, Result, start_runner


def parse_arguments() -> argparse.Namespace:
    """Returns the command line."""
    parser = argparse.ArgumentParser(prog="python -m conformance", description=__doc__)
    parser.add_argument(
        "cells",
        nargs="*",
        metavar="CELL",
        help=f"a name, {'/'.join(Cell._fields).upper()}, "
        f"ending/{'/'.join(EndingCell._fields).upper()}, script/KIND/COMMAND, "
        f"composed/{'/'.join(ComposedCell._fields).upper()}, "
        f"habit/{'/'.join(HabitCell._fields).upper()}, "
        "or a pattern such as 'gan/*/join/*'",
    )
    parser.add_argument("--all", action="store_true", help="run the full matrix")
    parser.add_argument("--pairs", action="store_true", help="run cells for all pairs of values")
    parser.add_argument("--seed", type=int, default=1, help="of the choice of cells (default: 1)")
    jobs = 2 * (os.cpu_count() or 1)  # a cluster waits for much of its time
    parser.add_argument("--jobs", type=int, default=jobs, help="cells at a time")
    parser.add_argument("--list", action="store_true", help="print the cells, and run none")
    parser.add_argument("--verbose", action="store_true", help="print every cell's result")
    return parser.parse_args()


def select_cells(arguments: argparse.Namespace) -> list[AnyCell]:
    """Returns the cells to run. Whole names may be of any valid cells, also outside the matrix."""
    named: dict[str, AnyCell] = {str(cell): cell for cell in endings.all_cells()}
    named |= {str(cell): cell for cell in scripts.all_cells()}
    named |= {name: Cell.parse(name) for name in arguments.cells if matrix.is_valid(name)}
    named |= {name: cell for name in arguments.cells if (cell := ComposedCell.parse(name))}
    named |= {name: habit for name in arguments.cells if (habit := HabitCell.parse(name))}
    if arguments.cells and all(name in named for name in arguments.cells):
        return list(dict.fromkeys(named[name] for name in arguments.cells))
    sample = matrix.pairwise_cells if arguments.pairs else matrix.short_cells
    ending_sample = endings.pairwise_cells if arguments.pairs else endings.short_cells
    is_wide = arguments.all or arguments.pairs  # all composed scripts would take hours
    cells: list[AnyCell] = [
        *(composed.pairwise_cells if is_wide else composed.short_cells)(arguments.seed),
        *(habits.pairwise_cells if is_wide else habits.short_cells)(arguments.seed),
        *(scripts.all_cells if is_wide else scripts.short_cells)(),
        *(endings.all_cells if arguments.all else ending_sample)(),
        *(matrix.all_cells if arguments.all else sample)(arguments.seed),
    ]
    selected: list[AnyCell] = []
    for name in arguments.cells:
        found = [cell for cell in cells if fnmatchcase(str(cell), name)]
        if not found:
            sys.exit(f"no cell matches {name}: --all --list prints the names")
        selected += found
    return list(dict.fromkeys(selected)) or cells


def find_binary() -> str:
    """Returns the program under test, found as the Python package finds it."""
    installed = shutil.which("weir", path=sysconfig.get_path("scripts"))
    found = shutil.which(os.environ.get("WEIR_BINARY") or installed or "weir")
    if not found:
        sys.exit("the program weir is missing: pip install ./python, or set WEIR_BINARY")
    return os.path.abspath(found)


def main() -> None:
    """Prints the wrong cells and the counts. The folders of wrong cells are kept."""
    arguments = parse_arguments()
    cells = select_cells(arguments)
    if arguments.list:
        print("\n".join(map(str, cells)))
        return
    counts: collections.Counter[str] = collections.Counter()
    with start_runner(find_binary(), cells) as runner, ThreadPoolExecutor(arguments.jobs) as pool:
        root = Path(tempfile.mkdtemp(prefix="weir-conformance-"))

        def run(cell: AnyCell) -> Result:
            folder = root / "-".join(cell)
            result = runner.run(cell, folder)
            if result.verdict != "wrong":
                shutil.rmtree(folder)
            return result

        for cell, (verdict, detail) in zip(cells, pool.map(run, cells), strict=True):
            counts[verdict] += 1
            if verdict == "wrong" or arguments.verbose:
                print(f"{verdict} {cell}\n{textwrap.indent(detail.strip(), '    ')}", flush=True)
    print(
        f"{len(cells)} cells: {counts['right']} right, {counts['refused']} refused by name, "
        f"{counts['wrong']} wrong"
    )
    if counts["wrong"]:
        sys.exit(f"the folders of the wrong cells are in {root}")
    root.rmdir()


if __name__ == "__main__":
    main()
