"""The move of the data that version 1.1 kept in a site's folder. tests/compatibility serves the moved samples."""

import errno
import shutil
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

import zyre
from tests.damage.service_formats import lone_node
from zyre.cli.start.web.page_folders import PageFolders, node_store
from zyre.cli.start.web.page_stores import PageStores
from zyre.web.site.group_tag import private_group
from zyre.web.site.page import Page, Surroundings
from zyre.web.stores.registry import state_file

SAMPLES = Path(__file__).parents[1] / "compatibility/samples/b217c3594/pages"


def contents(*folders):
    return {
        path.relative_to(folder): path.read_bytes()
        for folder in folders
        for path in folder.rglob("*")
        if path.is_file()
    }


@pytest.fixture
def site(home):
    """A home page with a user's page, and four ready ones."""
    site = home / ".zyre-pages/home-0/zyre-data"
    for sample in ("home", "private", "wall"):
        shutil.copytree(next(SAMPLES.glob(f"{sample}/.zyre-pages/*/zyre-data")), site, dirs_exist_ok=True)
    return site


def start(site, own=("diary",), ready=("door", "inbox", "notes", "review", "photos")):
    with ExitStack() as stack:
        folders = PageFolders(stack, site, "link", is_stored=True, is_direct=False)
        found = dict(zip(own, folders.of_own([site.parents[2] / name for name in own]), strict=True))
        return found | {name: folders.of_ready(name, {}) for name in ready}


@pytest.mark.parametrize("done", range(14))
def test_an_interrupted_move_is_completed(site, monkeypatch, done):
    before, rename, left = contents(site), Path.rename, iter(range(done))

    def interrupted(path, target):
        if next(left, None) is None:
            raise OSError(errno.EIO, "Input/output error")
        return rename(path, target)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "rename", interrupted)
        with pytest.raises(zyre.StoreError):
            start(site)
    folders = start(site)
    assert (contents(site), contents(*folders.values())) == ({}, before)
    assert state_file(folders["photos"], "PHOTOS").exists()
    assert start(site.parent.with_name("home-1") / site.name) == folders


def test_the_data_of_another_command_is_neither_replaced_nor_mixed(site):
    other = shutil.copytree(site, site.parent.with_name("home-1") / site.name)
    before, folders = contents(site), start(other)
    assert {*start(site).values()} == {site}
    assert contents(site) == contents(*folders.values()) == before


def test_each_page_of_the_user_gets_its_own_state(site):
    state_file(site, "LIST").touch()
    folders = start(site, ("list", "diary"), ())
    assert [len(list(folder.glob("*.state"))) for folder in (site, *folders.values())] == [1, 1, 1]
    assert state_file(folders["list"], "LIST").exists()
    assert node_store([*folders.values()]) == node_store([*folders.values()][::-1])


def test_a_state_that_is_named_after_no_page_moves_to_the_page_that_opens_it(site):
    with lone_node() as node:
        node.state("CHOSEN", store=state_file(site, "CHOSEN"))["milk"] = 1
    folders = start(site, ("list", "diary"), ())
    with lone_node() as node:
        surroundings = Surroundings(node, folders["list"], "key", print, False, True)
        with closing(Page("list", site, surroundings)) as page:
            PageStores(node, site, [*folders.values()]).add(page)
            page.group = "CHOSEN"
            assert page.state["milk"] == 1
    assert [state_file(folder, "CHOSEN").exists() for folder in (site, folders["list"])] == [False, True]


def test_a_private_page_of_version_1_0_keeps_its_group_after_the_move(site):
    (site / "old.page").mkdir()
    with lone_node() as node:
        before = private_group(node, "OLD", site / "old.page", False, ())
        (site / "old.private").unlink()  # version 1.0 had no such file
        moved = start(site, ("old",), ())["old"]
        assert private_group(node, "OLD", moved / "old.page", False, (), site) == before
