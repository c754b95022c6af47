"""If a compiled package is missing, only its feature is lost, and says so."""

from importlib.metadata import packages_distributions

import pytest
from packaging.utils import canonicalize_name

from tests.cli.command import Command, run
from tests.installation.computers import USUAL
from tests.installation.requirements import PYTHONS, README_EXTRAS, Interpreter, requirements_of
from tests.pages.content import heic, photo
from tests.pages.host import Guest, Host
from tests.support.nodes import until
from zyre.cli import READY_PAGES

pytestmark = pytest.mark.slow

#: No marker is true for it, so it lacks every package that README's line may leave out.
UNKNOWN = Interpreter(PYTHONS[0], "freebsd15", "amd64")
LEFT_OUT = {one.name for one in requirements_of(README_EXTRAS, USUAL[0].interpreter)} - {
    one.name for one in requirements_of(README_EXTRAS, UNKNOWN)
}
#: The ready pages that cannot run without a package.
NEEDED_BY = {"notes": "pycrdt", "camera": "cryptography", "review": "pillow"}


def without(*packages):
    """Code that makes a process lack packages."""
    wanted = set(map(canonicalize_name, packages))
    modules = [
        module for module, names in packages_distributions().items() if wanted & {*map(canonicalize_name, names)}
    ]
    return f"""if True:
        import sys
        sys.modules.update(dict.fromkeys({modules!r}))
"""


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")


def assert_names_the_cause(text, package):
    text = " ".join(text.split())
    assert {"pillow": "PIL", "pillow-heif": "pillow_heif"}.get(package, package) in text
    assert "with the extra" in text
    assert "pip install" not in text
    assert "Traceback" not in text


@pytest.mark.parametrize("page", NEEDED_BY)
def test_a_page_names_its_missing_package(page, port, tmp_path):
    arguments = [tmp_path] * (page == "review")
    code, _, error = run("web", page, *arguments, "--port", port, first=without(*LEFT_OUT))
    assert code == 2
    assert_names_the_cause(error, NEEDED_BY[page])


def test_the_home_page_starts_with_the_other_pages(port):
    with Host("--silent", port=port, first=without(*LEFT_OUT)) as host:
        for page in READY_PAGES - NEEDED_BY.keys():
            with Guest(host.url, page) as guest:
                assert "<title>" in guest.http.get(guest.base).text
        assert_names_the_cause(host.stop(), "pycrdt")


def test_encrypted_pages_name_their_missing_package(port):
    code, _, error = run("web", "chat", "--encrypt", "--port", port, first=without(*LEFT_OUT))
    assert code == 2
    assert_names_the_cause(error, "cryptography")


@pytest.mark.parametrize("package", ["pillow", "pillow-heif"])
def test_a_photo_is_kept_without_its_preview(package, port, tmp_path):
    with Host("photos", tmp_path / "wall", port=port, first=without(package)) as host, Guest(host.url) as guest:
        assert guest.upload("a.heic", heic()).is_success
        assert guest.upload("b.jpg", photo(tmp_path / "b.jpg").read_bytes()).is_success
        assert_names_the_cause(guest.post("preview", name="a.heic").text, package)
        assert guest.post("preview", name="b.jpg").is_success == (package != "pillow")
        assert guest.file("a.heic").is_success
        assert_names_the_cause(host.stop(), package)


def test_private_computers_name_their_missing_package(port):
    code, _, error = run("private", "invite", "--port", port, first=without(*LEFT_OUT))
    assert code == 2
    assert_names_the_cause(error, "cryptography")
    assert_names_the_cause("".join(run("doctor", "--port", port, first=without(*LEFT_OUT))[1]), "security")


def test_a_folder_is_shared_and_changed_with_a_computer_that_has_all_packages(port, tmp_path):
    (here := tmp_path / "here").mkdir()
    (there := tmp_path / "there").mkdir()
    (here / ".zyreignore").write_text("*.log\n")
    (here / "a.txt").write_bytes(content := b"many equal words " * 200_000)
    with (
        Command("share", here, "work", "--port", port, first=without(*LEFT_OUT)),
        Command("share", there, "work", "--port", port),
    ):
        until((there / "a.txt").exists)
        (there / "a.txt").write_bytes(b"moved " + content)
        until(lambda: (here / "a.txt").read_bytes() == b"moved " + content)
