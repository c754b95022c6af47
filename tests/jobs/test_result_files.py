"""Files for the results of jobs, as ``zyre jobs put --results`` writes them."""

from types import SimpleNamespace

import click
import pytest

from zyre.cli.common.errors_and_exit_codes import SystemFailure
from zyre.cli.data_and_work.job_results import ResultFiles


def job(text, number):
    return SimpleNamespace(text=text, id=f"0a1b2c3d4e-{number}")


def test_equal_names_get_different_files_and_only_the_suffix_of_a_file_is_left_out(tmp_path):
    files = ResultFiles(f"{tmp_path}/{{}}.png")
    names = {"a.pgm": "a", "A.txt": "A-0a1b2c3d4e-1", "a": "a-0a1b2c3d4e-2", "../b/c": ".._b_c"}
    names |= {"scene.v2.blend": "scene.v2", "0.25": "0.25", "0.5": "0.5", "Mr. Smith": "Mr. Smith"}
    for number, (text, name) in enumerate(names.items()):
        assert files.path(job(text, number)) == str(tmp_path / f"{name}.png")


def test_a_long_job_such_as_an_address_has_a_file(tmp_path):
    path = ResultFiles(f"{tmp_path}/page {{}}.html").path(job("https://example.org/" + "\N{SNOWMAN}" * 78, 7))
    ResultFiles(f"{tmp_path}/{{}}").save(path, SimpleNamespace(content=(b"page",)))
    (file,) = tmp_path.iterdir()
    assert (file.name.replace("%3A", ":")[:25], file.name[-18:]) == ("page https:__example.org_", "-0a1b2c3d4e-7.html")


def test_a_file_that_cannot_be_written_leaves_nothing_and_names_the_remedy(tmp_path):
    files, result = ResultFiles(f"{tmp_path}/{{}}"), SimpleNamespace(content=(b"name", b"picture"))
    files.save(f"{tmp_path}/a", result)
    (tmp_path / "b").mkdir()
    with pytest.raises(SystemFailure, match=r"/b cannot be written: Is a directory. Jobs with --store keep"):
        files.save(f"{tmp_path}/b", result)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["a", "b"]
    assert (tmp_path / "a").read_bytes() == b"picture"


@pytest.mark.parametrize(
    ("pattern", "words"),
    [
        ("pictures", "in the name of the file"),
        ("pictures/same.jpg", r"as in pictures.\{\}.jpg"),
        ("none/{}", "no directory"),
    ],
)
def test_a_pattern_without_a_place_for_the_results_is_refused(pattern, words):
    with pytest.raises(click.UsageError, match=words):
        ResultFiles(pattern)
