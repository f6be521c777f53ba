"""Gives the folders that a script has named the checkpoints of its trainer.

Sites that share a file system would delete each other's checkpoints. So a trainer saves into its
site's folder, and the script's own folders get the files when training has ended.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import shutil
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from weir._prepare.site import Site
from weir._protocol.notices import warn

_SAVER_PATHS = ("dirpath", "best_model_path", "kth_best_model_path", "last_model_path")


class MovedFolder:
    """A folder that the script has named, and the one that its trainer writes into."""

    def __init__(self, site: Site, own: str, moved: str, *, keeps_old_files: bool = False) -> None:
        """Runs before training.

        Args:
            site: The script's site.
            own: The script's folder.
            moved: The trainer's folder.
            keeps_old_files: Whether a file whose name is taken gets `-v1`, as in Lightning.

        """
        self.own, self.moved, self._site = own, moved, site
        self._root = Path(own).absolute()  # the script may change its directory
        self._taken: set[str] = set()
        if keeps_old_files:
            with contextlib.suppress(OSError):
                self._taken = set(os.listdir(own))

    def translate(self, path: str) -> str:
        """Returns where the script has a path of the trainer. Other paths stay as they are."""
        if not Path(path).is_relative_to(self.moved):
            return path
        name = os.path.relpath(path, self.moved)
        return self.own if name == "." else os.path.join(self.own, self._choose_name(name))

    def publish(self, edit: Callable[[Path], str | None] = lambda _: None) -> bool:
        """Copies the trainer's files into the script's folder, and returns whether it could.

        Args:
            edit: Returns the text that the script's copy of a file should have, if that differs.

        """
        try:
            for source in self._list_files():
                if "://" in self.own:
                    raise OSError("weir writes only to local folders")
                name = self._choose_name(str(source.relative_to(self.moved)))
                self._publish_file(source, self._root / name, edit(source))
                self._site.record_save()
        except OSError as error:
            self._site.record_end(is_complete=False)
            warn(
                "checkpoints_not_copied",
                f"{self.own} lacks this run's checkpoints, which are in {self.moved}: {error}",
                self.own,
            )
            return False
        return True

    def _list_files(self) -> Iterator[Path]:
        for folder, folders, files in os.walk(self.moved):
            links = [name for name in folders if os.path.islink(os.path.join(folder, name))]
            yield from (Path(folder, name) for name in files + links)

    def _choose_name(self, name: str) -> str:
        stem, suffix = os.path.splitext(name)
        names = itertools.chain([name], (f"{stem}-v{n}{suffix}" for n in itertools.count(1)))
        return next(free for free in names if free not in self._taken)

    def _publish_file(self, source: Path, target: Path, text: str | None) -> None:
        """Replaces the target in one step, since other machines may share its folder."""
        target.parent.mkdir(parents=True, exist_ok=True)
        partial = target.with_name(f".{target.name}.weir-{self._site.client}")
        partial.unlink(missing_ok=True)
        try:
            if source.is_symlink():
                link = os.readlink(source)
                partial.symlink_to(
                    self.translate(link) if os.path.isabs(link) else self._choose_name(link)
                )
            elif text is not None:
                partial.write_text(text)
            else:
                self._copy(source, partial)
            partial.replace(target)
        finally:
            partial.unlink(missing_ok=True)

    def _copy(self, source: Path, target: Path) -> None:
        # A launch fetches a file with two names once. A simulation writes into the user's folder,
        # where a later training would change the run's file through its second name.
        if self._site.welcome["kind"] == "cluster":
            with contextlib.suppress(OSError):
                os.link(source, target)
                return
        shutil.copy2(source, target)


class TransformersOutput:
    """Moves the `output_dir` of a `transformers.Trainer` for the time of training."""

    def __init__(self, site: Site, trainer: Any) -> None:
        self._trainer, own = trainer, os.fspath(trainer.args.output_dir)
        moved = str(site.folder / os.path.basename(os.path.abspath(own)))
        self._folder, trainer.args.output_dir = MovedFolder(site, own, moved), moved

    def restore(self) -> None:
        """Runs when the trainer has loaded its best model, and has saved its last file."""
        self._trainer.args.output_dir, state = self._folder.own, self._trainer.state
        if self._folder.publish(self._edit_state) and state.best_model_checkpoint:
            state.best_model_checkpoint = self._folder.translate(state.best_model_checkpoint)

    def _edit_state(self, file: Path) -> str | None:
        if file.name != "trainer_state.json":  # it names the best checkpoint
            return None
        folder = self._folder
        return file.read_text().replace(f'"{folder.moved}/', f'"{os.path.join(folder.own, "")}')


class LightningOutput:
    """Moves the checkpoints and the logs of a Lightning trainer."""

    def __init__(self, site: Site, trainer: Any) -> None:
        self._site, self._trainer, folder = site, trainer, str(site.folder)
        old_root, trainer._default_root_dir = trainer.default_root_dir, folder
        self._savers: list[tuple[Any, MovedFolder]] = []
        self._loggers: list[tuple[Any, str]] = []  # with the folder that each has alone
        for saver in trainer.checkpoint_callbacks:
            if own := getattr(saver, "dirpath", None):
                saver.dirpath = os.path.join(folder, os.path.basename(own))
                self._savers.append((saver, self._move(saver, os.fspath(own), saver.dirpath)))
            elif hasattr(saver, "dirpath"):  # the default, unless a logger has a folder
                own, moved = (os.path.join(root, "checkpoints") for root in (old_root, folder))
                self._savers.append((saver, self._move(saver, own, moved)))
        for logger in trainer.loggers:
            if type(logger).__name__ in ("CSVLogger", "TensorBoardLogger"):
                version = logger._version
                with contextlib.suppress(OSError, ValueError):
                    self._loggers.append((logger, logger.log_dir))
                logger._version = version  # the site's folder has versions of its own
                is_default = os.fspath(logger.save_dir) == os.fspath(old_root)
                name = "" if is_default else os.path.basename(os.path.abspath(logger.save_dir))
                logger._root_dir = logger._save_dir = os.path.join(folder, name)
                _continue_log(logger)

    def publish(self) -> list[MovedFolder]:
        """Copies the files so far, and returns the folders that have got them."""
        return [folder for folder in self._list_folders() if folder.publish()]

    def restore(self) -> None:
        """Runs when the trainer has saved its last file."""
        published = self.publish()
        for saver, named in self._savers:
            for folder in sorted(published, key=lambda folder: folder.own != named.own):
                _translate_saver(saver, folder)

    def translate_checkpoint(self, checkpoint: Mapping[str, Any]) -> None:
        """Gives a checkpoint the script's paths, which `test` and `validate` restore from it."""
        folders = self._list_folders()
        for saver, named in self._savers:
            if state := checkpoint.get("callbacks", {}).get(saver.state_key):
                saved = SimpleNamespace(**state)
                for folder in sorted(folders, key=lambda folder: folder.own != named.own):
                    _translate_saver(saved, folder)
                state.update(vars(saved))

    def _list_folders(self) -> list[MovedFolder]:
        folders = {folder.own: folder for _, folder in self._savers}
        for logger, own in self._loggers:
            folders[own] = MovedFolder(self._site, own, logger.log_dir)
        return list(folders.values())

    def _move(self, saver: Any, own: str, moved: str) -> MovedFolder:
        counts_versions = getattr(saver, "_enable_version_counter", True)
        return MovedFolder(self._site, own, moved, keeps_old_files=counts_versions)


def _continue_log(logger: Any) -> None:
    """Keeps a restarted script in its first version's folder, the only one that is published."""
    logger._version = 0 if logger._version is None else logger._version
    # CSVLogger would delete the rows of the earlier process.
    if (table := Path(logger.log_dir, "metrics.csv")).exists():
        names = (table.with_name(f"metrics.part{n}.csv") for n in itertools.count(1))
        table.rename(next(name for name in names if not name.exists()))


def _translate_saver(saver: Any, folder: MovedFolder) -> None:
    for name in _SAVER_PATHS:
        if path := getattr(saver, name, None):
            setattr(saver, name, folder.translate(os.fspath(path)))
    if scores := getattr(saver, "best_k_models", None):
        saver.best_k_models = {folder.translate(path): score for path, score in scores.items()}
