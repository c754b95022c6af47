"""Only ``support.folders`` lists the folders of users, and decides whether a file has changed."""

import re

import pytest

from tests.house.checks import modules

LISTS = (
    r"\b(scandir|listdir|iterdir|[ir]?glob|fwalk|copytree|make_archive)\(|(?<!ast)\.walk\(|import.*\bwalk\b|watchfiles "
)
MAY_LIST = {
    "cli.start.web.command": "looks for names to correct a typing error, and opens nothing",
    "cli.start.web.data_folder": "its own stores, of which only the names count",
    "cli.start.web.earlier_data": "its own stores, of which only the names count",
    "cli.start.web.page_folders": "its own stores, of which only the names count",
    "compute.scratch": "its own temporary folders",
    "compute.worker_process": "/proc",
    "devices.keys.marks": "its own files, of which only the names count",
    "devices.keys.names": "its own files",
    "engine.network.interface_kinds": "/sys",
    "engine.security.private_computer": "its own new keys, to give them to their user",
    "engine.transport.descriptor_budget": "/dev/fd",
    "engine.transport.tcp_options": "/proc",
    "eventlog.log_files": "its own numbered files, of which an unreadable one must not be skipped",
    "eventlog.reader_positions": "its own files with the positions of readers",
    "eventlog.service": "its own numbered files, of which only the names count",
    "files.partial": "its own partial files, which the reader hides",
    "files.trash.batches": "its own hidden files",
    "process.limits": "/dev/fd",
    "share.disk": "its own control folder",
    "share.ignoring.ignored_files": "looks for ignore files by their names, before a scan enters a folder",
    "share.watching": "only tells when to list the folder",
    "support.disk.descriptors": "/dev/fd",
    "support.disk.devices": "/sys",
    "support.disk.drives": "only asks whether a mount point is empty",
    "support.disk.file_attributes": "moves a folder to another disk as a whole, and fails if any entry does",
    "support.inherited": "/dev/fd",
    "web.files.library": "files of the package",
    "web.pages.music.songs": "its own songs, of which only the names count",
    "web.pages.results": "names its own last file, and opens nothing",
    "web.pages.rounds": "its own folders",
    "web.pages.talk.slide_files": "looks for one name in another case, and opens nothing",
    "web.site.group_tag": "its own stores",
}
MAY_COMPARE = {
    "files.landing": "compares a copy with the time of its original",
    "files.outside_changes": "sets a time of its own as a seal",
    "files.source": "recognizes a renamed file",
    "share.disk": "sets the times of received files",
    "share.index": "recognizes its own file on a drive without inodes",
    "share.rereading": "finds out how exactly a drive stores times",
    "support.disk.file_attributes": "gives a copy the time of its original",
    "filemq.inbox": "stores the time of a received file",
    "web.pages.review.stars": "finds the later one of two sidecars",
}


@pytest.mark.parametrize(
    ("pattern", "allowed"), [(LISTS, MAY_LIST), (r"st_[mc]time_ns", MAY_COMPARE)], ids=["list", "time"]
)
def test_other_modules_need_a_reason(pattern, allowed):
    words = ("dir(", "glob(", "walk", "tree(", "archive(", "watchfiles", "time_ns")  # faster than the pattern
    texts = {
        name: path.read_text("utf-8") for name, path in modules().items() if not name.startswith("support.folders")
    }
    found = {name for name, text in texts.items() if any(word in text for word in words) and re.search(pattern, text)}
    assert found == allowed.keys()
