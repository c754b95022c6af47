"""Coverage-guided fuzzing with atheris, if it is installed. Without it, a target is still an ordinary function."""

import sys
import tempfile
from contextlib import nullcontext
from pathlib import Path

MISSING = (
    "guided fuzzing needs atheris, which needs clang unless it has a wheel for this system and Python: "
    "pip install atheris. Without it `make test` tries the same decoders with hypothesis."
)


def _atheris():
    try:
        import atheris
    except ImportError:
        return None
    return atheris


def instrumented():
    """Context for importing the code under test. With atheris, that code is instrumented."""
    atheris = _atheris() if "fuzz" in sys.argv[0] else None
    return nullcontext() if atheris is None else atheris.instrument_imports(include=["zyre"])


def fuzz(target, seeds):
    """Run a target until it fails, or as libFuzzer's arguments say, for example -max_total_time=60, or a file to
    repeat."""
    atheris = _atheris()
    if atheris is None:
        sys.exit(MISSING)
    with tempfile.TemporaryDirectory() as corpus:
        for number, seed in enumerate(seeds):
            (Path(corpus) / f"seed{number}").write_bytes(seed)
        arguments = [sys.argv[0], *sys.argv[1:]]
        if not any(Path(argument).is_file() for argument in sys.argv[1:]):
            arguments.append(corpus)
        atheris.Setup(arguments, target)
        atheris.Fuzz()
