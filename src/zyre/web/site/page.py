"""``Page``: a folder with a page, as its program sees it; see docs/reference/own-pages.md."""

from __future__ import annotations

import json
import logging
import threading
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, ExitStack
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from zyre.errors import ZyreError
from zyre.events import Event
from zyre.node.node import Node
from zyre.services.runtime import runtime_of
from zyre.support.deadline import require_seconds
from zyre.support.folders.left_out import LeftOut
from zyre.support.system.definitions import Definition
from zyre.web.access.invitation import plain_key
from zyre.web.access.page_groups import keep_from_other_sites, keep_from_strangers
from zyre.web.access.site_rules import SiteRules
from zyre.web.files.shared_folder import SharedFolder, Sharing
from zyre.web.half_characters import with_stand_ins
from zyre.web.limits import WebLimits
from zyre.web.site.group_tag import private_group
from zyre.web.stores.gateway_machine import runner_of
from zyre.web.stores.registry import state_file

if TYPE_CHECKING:
    from starlette.types import ASGIApp

    from zyre.state.shared import State
    from zyre.web.site.page_trash import PageTrash

__all__ = ["Caller", "Obstacle", "Page", "Refusal", "Surroundings"]

#: Seconds between two checks for expired files in a page's trash.
_TRASH_EXPIRY_INTERVAL = 600.0

_log = logging.getLogger("zyre")


class Refusal(Exception):
    """Raise this in a page's program to refuse a call. The page gets the message, which should be a sentence for its
    user.

    The page's script can tell the reason by ``code``, and fills ``values`` into its translation of the sentence.
    """

    code: str
    values: Mapping[str, object]
    #: The code and values that are sent to the page. They are kept separately, because a subclass may use
    #: ``code`` and ``values`` for its own data, which pages must not get.
    _for_page: tuple[str, Mapping[str, object]] = ("", {})

    def __init__(self, *text: object, code: str = "", **values: object) -> None:
        super().__init__(*text)
        self._for_page = code, values
        if code or not (hasattr(self, "code") or hasattr(self, "values")):
            self.code, self.values = code, values


class Obstacle(NamedTuple):
    """The reason why a page cannot work. ``sentence`` is short and shown to everyone; ``remedy`` tells the host what to
    do. If the page still works for its guests, set ``is_hint``, and the home page doesn't list it as "Not ready"."""

    sentence: str
    remedy: str = ""
    is_hint: bool = False

    @property
    def for_host(self) -> str:
        """The sentence and the remedy."""
        return f"{self.sentence} {self.remedy}".rstrip()


class Caller(NamedTuple):
    """The guest that has called the program of a page. ``address`` is its IP address, and ``is_host`` tells whether it
    has the link that this computer has printed for its host."""

    uuid: str
    name: str
    address: str
    is_host: bool


class Surroundings(NamedTuple):
    """The things that a page gets from its site."""

    node: Node
    data: Path
    """The folder for the page's state and for its folder ``data``. Several pages may have the same one."""
    key: str
    """The key in the link for guests."""
    report: Callable[..., None]
    """Prints a result; see ``Page.report``."""
    is_direct: bool
    """Whether the link opens this page, and not a home page."""
    is_encrypted: bool
    rules: SiteRules | None = None
    former_key: str | None = None
    """The key to which the stored files of version 0.3 belong, which name no link, if it differs from ``key``."""
    rounds: Path | None = None
    """The folder for the answers of votes and talks. None if nothing can be stored."""
    ended_keys: frozenset[str] = frozenset()
    """The keys of the site's links that have expired or were replaced, in the form of ``plain_key``."""
    is_link_new: bool = False
    """Whether the host has asked for a new link, or has changed ``--key``. This also ends the data that the page has
    from the links of other sites."""
    is_timed: bool = False
    """Whether the link was made only for the time of ``--for``."""
    end_link_at: Callable[[float | None], None] = lambda until: None
    """Sets the time after which a restart makes a new link, if the link belongs to one vote or talk. None is never."""
    former_data: Path | None = None
    """The folder that was ``data`` before version 2.0. The groups of old private pages are derived from its path."""

    def has_ended(self, key: str) -> bool:
        """Whether a link has ended. What its guests have written must then not be shown to those of the next link."""
        return plain_key(key) in self.ended_keys or (self.is_link_new and key not in ("", self.key))

    def key_for(self, former: str) -> str:
        """Return the key of the link with which data will end that has belonged to the link ``former`` so far. A timed
        link takes over no data, because the other link returns afterwards."""
        return former if self.is_timed and former and not self.has_ended(former) else self.key


class Page:
    """A page of ``zyre web``. The function ``start(page)`` in the file ``program.py`` of its folder gets this object
    before the first phone connects."""

    def __init__(self, name: str, source: Path, surroundings: Surroundings) -> None:
        self.name, self.source, self.surroundings = name, source, surroundings
        self.node = surroundings.node
        """The node that serves the page."""
        self.group = name.upper()
        self.rights: Literal["all", "own", "maps"] = "all"
        """The values of the state that guests may write: all, only their own, or only their own in maps. The host may
        write all."""
        self.stores_state = True
        """Whether the state is there again after a restart. Change it before the first use of ``state``."""
        self.rules = surroundings.rules or SiteRules()
        self.status: Callable[[], str] = str
        """Returns a few words for the home page and the terminal, such as "9 votes". Called every second."""
        self.obstacle: Callable[[], Obstacle | None] = lambda: None
        """Returns the reason why the page cannot do its job, for its tile and the terminal. Called every second."""
        self.calls: dict[str, Callable[..., Any]] = {}
        self._definitions: dict[str, Definition] = {}
        self.mounts: dict[str, ASGIApp] = {}
        self.files: SharedFolder | None = None
        self.hidden: list[Path] = []
        """Files that no page of this site serves, also if they lie in its folder. Add them in ``start``."""
        self.on_file: Callable[[Caller, str], None] = lambda guest, name: None
        """Called with the guest that has uploaded a file, and its name. It must not wait."""
        self.on_event: Callable[[Event], None] = lambda event: None
        """Called with each event of the node."""
        self.address: str | None = None
        """The IP address for the server and the link, if this page is served alone and is meant for one network."""
        self.link_end = ""
        """A secret that is appended to the link after the key. The page never sends it to the server."""
        self.on_link: Callable[[str], None] = lambda url: None
        """Called with the link for guests, when the server runs, and again when its address has changed."""
        self.before_state: Callable[[str], None] = lambda group: None
        """Called with the page's group before ``state`` is opened."""
        self.round_folder: Path | None = None
        """The folder of the present vote, talk or game; see ``Round``."""
        self._ends = ExitStack()
        self._is_data_new = False
        self._unreadable = LeftOut("cannot be read")

    @property
    def group(self) -> str:
        """The group that the page joins. Strangers neither see it nor take part. Change it before the first use of
        ``state``."""
        return self._group

    @group.setter
    def group(self, group: str) -> None:
        keep_from_strangers(self.node, group)
        runtime_of(self.node).last_messages.kept_groups.add(group)  # a page often has no guests, which needs no warning
        self._group = group

    @cached_property
    def data(self) -> Path:
        """A folder for the files of this program. It stays after the end."""
        folder = self.surroundings.data / f"{self.name}.page"
        self._is_data_new = not folder.exists()
        folder.mkdir(parents=True, exist_ok=True)
        return folder

    @cached_property
    def state(self) -> State:
        """The shared state of the page's group: ``await room.state()`` in the page."""
        self.before_state(self.group)
        store = state_file(self.surroundings.data, self.group) if self.stores_state else None
        state = self.node.state(self.group, store=store)
        state._content.is_for_guests = True  # even if no guest ever joins
        return state

    @property
    def people(self) -> dict[str, dict[str, Any]]:
        """The guests that have the page open, at all computers, by uuid. Each has ``name``, ``away``, and the fields
        that it shows."""
        with runner_of(self.node).use() as machine:
            people, circles = machine.people, self.rules.circles
            present = [(uuid, one) for uuid, one in people.present.items() if people.is_in(uuid, self.group, circles)]
        return {
            uuid: {**json.loads(with_stand_ins(one.shown)), "name": one.name, "away": one.away} for uuid, one in present
        }

    def keep_private(self) -> None:
        """Keep this page on this computer: no other one takes it over, and the links of others do not open it. The page
        gets a group of its own, so call this before the first use of ``state``."""
        folder = self.data
        self.group = private_group(
            self.node, self.group, folder, self._is_data_new, self.rules.private, self.surroundings.former_data
        )
        self.rules.private.add(self.group)
        keep_from_other_sites(self.node, self.group)

    def call[Function: Callable[..., Any]](self, function: Function) -> Function:
        """Decorate a function that pages call by its name: ``await room.call("ring", {times: 2})``.

        It gets a ``Caller``, and the fields as arguments. It returns a value for JSON, or the ``Path`` of a file.
        Calls run at the same time, in several threads.
        """
        name, definition = function.__name__, Definition(function)
        earlier = self._definitions.get(name)
        if earlier is not None and self.calls.get(name, function) != function and not definition.repeats(earlier):
            _log.warning(
                "%s: two functions claim the call %r, so %s replaces %s. Rename one of them",
                self.name,
                name,
                definition,
                earlier,
            )
        self.calls[name], self._definitions[name] = function, definition
        return function

    def share(self, folder: Path, sharing: Sharing | None = None) -> SharedFolder:
        """Let the page read and add the files in a folder: ``room.files``. Raises InvalidConfig."""
        self.files = SharedFolder(folder, WebLimits(), sharing or Sharing())
        return self.files

    def trash(self, folder: Path) -> PageTrash:
        """Return the trash for the files that people remove from a folder. Call this once for each folder."""
        from zyre.web.site.page_trash import PageTrash

        trash = PageTrash(folder)
        self.every(_TRASH_EXPIRY_INTERVAL, trash.expire)
        return trash

    def file(self, name: str) -> Path:
        """Return the path of a file that pages see in the shared folder. Raises Refusal if there is none."""
        path = None if self.files is None else self.files.find(name)
        if path is None or not path.is_file():
            raise Refusal("This file is not there any more.", code="file-gone")
        return path

    def every(self, seconds: float, function: Callable[[], object]) -> None:
        """Call a function again and again in a thread of its own, with a pause between the calls, until the end."""
        require_seconds(seconds, "seconds")
        end = threading.Event()

        def repeat() -> None:
            last = ""
            while not end.wait(seconds):
                try:
                    function()
                except Exception as error:
                    if last != (last := repr(error)):  # once, because it may happen at each call
                        _log.warning("%s: %s", self.name, error, exc_info=not isinstance(error, OSError | ZyreError))

        thread = threading.Thread(target=repeat, name=f"zyre web {self.name}", daemon=True)
        thread.start()
        self.on_end(thread.join)
        self.on_end(end.set)

    def keep[Entered](self, context: AbstractContextManager[Entered]) -> Entered:
        """Enter a context as ``with`` does, and leave it at the end."""
        return self._ends.enter_context(context)

    def on_end(self, function: Callable[[], object]) -> None:
        """Call a function after the last phone was disconnected. The last one given is called first."""
        self._ends.callback(function)

    def report(self, kind: str, sentence: str, **fields: Any) -> None:
        """Print a result: the sentence, or with ``--json`` an object of the type ``kind`` with the fields. An empty
        sentence is not printed.

        The door reports the types ``portal``, ``reachable``, ``entered``, ``device``, ``removed`` and ``restored``, and
        the inbox ``target``, ``copied``, ``disk`` and ``cable``. The site itself reports ``partner`` and ``apart``
        about other computers with the same site.
        """
        self.surroundings.report(kind, sentence, **fields)

    def unreadable(self, name: str, cause: str | Exception) -> str:
        """Name a file that cannot be read in the terminal, once for each cause. Returns the sentence for the page."""
        self._unreadable.add(name, str(cause))
        return f"{name} cannot be read: {cause}."

    def close(self) -> None:
        """End the program."""
        self._ends.close()
