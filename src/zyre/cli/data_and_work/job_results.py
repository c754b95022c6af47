"""Saves the results of jobs in files, for ``zyre jobs put --results``."""

from __future__ import annotations

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import click

from zyre.cli.common.errors_and_exit_codes import SystemFailure
from zyre.files.names import Places
from zyre.jobs import JobInfo, Result
from zyre.support.disk.busy_files import remove_file, replace_file
from zyre.support.disk.holes import SparseFile
from zyre.support.disk.modes import NO_LIMIT, file_mode, mode_of

__all__ = ["MAX_BYTES", "ResultFiles"]

#: Largest size in bytes of a file that is put as a job, and of the output of a program. The limit is far below that of
#: other jobs, because `zyre jobs put` reads all its files at once, and a program may print without end.
MAX_BYTES: Final = 8 << 20
#: Suffix of a file that is not complete yet.
_PARTIAL: Final = ".part"
#: Largest number of bytes of a job's text in the name of its file. Most file systems allow names of 255 bytes.
_MAX_STEM_BYTES: Final = 200


class ResultFiles:
    """The files of a pattern such as ``pictures/{}.png``, where {} stands for the job."""

    def __init__(self, pattern: str) -> None:
        """Raises UsageError."""
        self._folder, self._name = os.path.split(pattern)
        if "{}" not in self._name:
            ending = os.path.splitext(self._name)[1]
            example = os.path.join(self._folder if ending else pattern, "{}" + (ending or ".png"))
            raise click.UsageError(f"--results needs {{}} in the name of the file, as in {example}")
        if not os.path.isdir(self._folder or "."):
            raise click.UsageError(f"there is no directory {self._folder} for the results")
        self._taken: set[str] = set()
        self._limits: dict[str, int] = {}

    def derive_from(self, files: Iterable[str]) -> None:
        """Record the permissions of the input files, so that each result file is accessible to no more users than its
        input."""
        for file in files:
            name = os.path.basename(file)
            self._limits[name] = self._limits.get(name, NO_LIMIT) & mode_of(file)

    def path(self, info: JobInfo) -> str:
        """Return the path of the file for a job. The file name contains the job's ID if an earlier job has the same
        name, or if the job's text is too long and was cut."""
        text = _stem(info.text)
        stem = text.encode()[:_MAX_STEM_BYTES].decode("utf-8", "ignore")
        path = self._filled(stem)
        if stem != text or path.casefold() in self._taken:  # some file systems do not distinguish upper and lower case
            path = self._filled(f"{stem}-{info.id}")
        self._taken.add(path.casefold())
        return path

    def usual_path(self, file: str) -> str:
        """Return the path for the result of a file, without a job's ID."""
        return self._filled(_stem(os.path.basename(file)))

    def _filled(self, stem: str) -> str:
        name = self._name.replace("{}", stem)
        # Make the name valid on Windows. With a colon, for example, the result would go into an alternate data stream
        # of another file.
        if os.name == "nt" and name.strip("."):
            name = os.path.basename(Places(Path(self._folder)).find(name))
        return os.path.join(self._folder, name)

    def save(self, path: str, result: Result, text: str = "") -> None:
        """Write the last frame of ``result`` to ``path``, atomically. Raises SystemFailure.

        ``text`` is the text of the job. If it names an input file, the result gets no wider permissions than that file.
        """
        partial = Path(path + _PARTIAL)
        try:
            remove_file(partial)
            with SparseFile(partial, file_mode(self._limits.get(text, NO_LIMIT) & mode_of(path))) as file:
                file.writelines(result.content[-1:])
            replace_file(partial, path)
        except OSError as error:
            with suppress(OSError):
                remove_file(partial)
            raise SystemFailure(
                f"{path} cannot be written: {error.strerror}. Jobs with --store keep their results: run the command "
                "again with --store and --results, and without a TEXT"
            ) from None


def _stem(text: str) -> str:
    stem, suffix = os.path.splitext(text)
    # The dot doesn't begin a file suffix in a text such as "0.25" or "Mr. Smith", so keep the whole text.
    if suffix[1:].isdigit() or not suffix[1:].isalnum():
        stem = text
    return stem.replace("/", "_").replace(os.sep, "_").replace("\0", "_")
