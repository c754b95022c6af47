"""The list of licences in the one-file program."""

import json
import sys
from importlib.metadata import distribution

import click
import pytest

from program import licences


@pytest.fixture(autouse=True)
def two_packages(monkeypatch):
    monkeypatch.setattr(licences, "distributions", lambda: map(distribution, ("click", "ifaddr")))


def test_only_bundled_packages_are_listed_with_their_text():
    text = licences.licences_of([click.__file__])
    assert "\n    click " in text
    assert "Pallets" in text
    assert "\n    Python 3." in text
    assert "ifaddr" not in text


def test_a_file_of_unknown_origin_is_marked(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))  # a search by dpkg takes seconds
    text = licences.licences_of([str(tmp_path / "libodd.so")])
    assert text.partition("\nlibodd.so\n")[2].lstrip("=\n").startswith(licences.NO_LICENCE)


def test_the_gpl_is_named_only_for_a_program_with_x265(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert licences.UNDER_THE_GPL in licences.licences_of([str(tmp_path / "libx265-1234.so.217")])
    assert licences.UNDER_THE_GPL not in licences.licences_of([click.__file__])


def test_a_library_of_conda_gets_the_licence_of_its_package(tmp_path, monkeypatch):
    (texts := tmp_path / "cache/info/licenses").mkdir(parents=True)
    (texts / "COPYING").write_text("Use it oddly.")
    (records := tmp_path / "conda-meta").mkdir()
    for name in ("odd", "unused"):
        record = {"name": name, "version": "1.2", "files": [f"lib/lib{name}.so"]}
        record["extracted_package_dir"] = str(tmp_path / "cache")
        (records / f"{name}-1.2-0.json").write_text(json.dumps(record))
    monkeypatch.setattr(sys, "base_prefix", str(tmp_path))
    text = licences.licences_of([str(tmp_path / "lib/libodd.so")])
    assert "Use it oddly." in text.partition("\nodd 1.2\n")[2]
    assert "libodd.so" not in text
    assert "\nunused 1.2\n" not in text
