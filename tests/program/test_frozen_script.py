"""A user's own script, frozen by PyInstaller without any option."""

import subprocess

import pytest

from tests.cli.command import PROGRAM
from tests.house.checks import ROOT
from tests.support.patience import PATIENCE, patience

SCRIPT = """
import sys, urllib.request, zyre, zyre.web
from zyre.web.files.media.reading import read_apart

assert not sys.argv[1:], "a child process has started the script again"
with zyre.Node(interface="lo") as node, zyre.web.serve(node, "index.html", port=0) as site:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    print(opener.open(f"http://127.0.0.1:{site.port}/zyre.js").status, read_apart(abs, -7, seconds=600))
"""


@pytest.mark.skipif(not PROGRAM, reason="`make program-check` installs PyInstaller, and runs this test")
@pytest.mark.not_on_windows("has no `make program-check`")
@pytest.mark.timeout(patience(240))
def test_it_has_all_files_and_serves_a_page(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "app.py").write_text(SCRIPT)
    (tmp_path / "index.html").write_text("<h1>Hello</h1>")
    subprocess.run([ROOT / "build/program/environment/bin/pyinstaller", "app.py"], check=True)
    assert subprocess.check_output(["dist/app/app"], text=True, timeout=PATIENCE) == "200 7\n"
    files = [path.relative_to(ROOT / "src") for path in ROOT.glob("src/zyre/**/*.*") if ".py" not in path.name]
    assert not [file for file in files if not (tmp_path / "dist/app/_internal" / file).exists()]
