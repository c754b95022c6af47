"""The C code of the manual reads the arrays that libzyre receives, and writes arrays that libzyre sends."""

import ctypes
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

import zyre

from .kinds import LIBZYRE
from .scenarios import meeting

PAGE = Path(__file__).parents[2] / "docs/reference/protocol/array-format.md"

pytestmark = [pytest.mark.interop, pytest.mark.slow]


@pytest.mark.skipif(shutil.which("cc") is None, reason="needs a C compiler")
def test_an_image_goes_to_libzyre_and_back(tmp_path):
    source = PAGE.read_text().split("```c\n")[1].split("```")[0]
    command = ["cc", "-Wall", "-Werror", "-shared", "-fPIC", "-xc", "-", "-o", tmp_path / "grey.so"]
    subprocess.run(command, input=source, text=True, check=True)
    library = ctypes.CDLL(str(tmp_path / "grey.so"))
    library.read_grey.restype = ctypes.POINTER(ctypes.c_char)
    image = np.random.default_rng(1).integers(256, size=(240, 320), dtype="u1")
    rows, columns = ctypes.c_uint(), ctypes.c_uint()
    with meeting(LIBZYRE) as (ours, peer):
        ours.node.whisper(peer.uuid, image)
        (frame,) = peer.wait_for("WHISPER", peer=ours.uuid)["content"]
        pixels = library.read_grey(frame, ctypes.c_size_t(len(frame)), ctypes.byref(rows), ctypes.byref(columns))
        assert pixels
        assert (rows.value, columns.value, pixels[: image.size]) == (240, 320, image.tobytes())

        answer = ctypes.create_string_buffer(128 + 100 * 320)
        library.write_grey(answer, pixels, 100, columns)
        peer.whisper(ours.uuid, answer.raw)
        np.testing.assert_array_equal(ours.wait_for(zyre.Whisper).unpack(), image[:100], strict=True)
