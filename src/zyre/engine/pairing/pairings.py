"""The key of this user on this computer, and the computers with which the user has paired it.

Nothing here stops a node. If the key cannot be stored, it lives in memory, and only this process has it. If the list
cannot be read, no other computer is paired.
"""

from __future__ import annotations

import hashlib
import logging
import os
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Final

import zmq

from zyre.engine.pairing.folder import KEY, LIST, PAIRINGS_VARIABLE, PRIVATE, PairingFolder, folder_of_user
from zyre.errors import DecodeError, InvalidConfig, StoreError
from zyre.process.forks import on_fork, watch_forks
from zyre.process.late_imports import delaying_forks
from zyre.security.grants import PAIRED, Grant
from zyre.security.keys import KeyPair, is_key

if TYPE_CHECKING:
    from zyre.security.own_computers import OwnComputers, Voucher
    from zyre.security.pairing_list import PairingList

__all__ = ["Pairings", "is_genuine", "known_problem", "shared_pairings"]

_PAIR_AGAIN: Final = "Run 'zyre pair' here and on one of your other computers"
_OTHER_FOLDER: Final = f"Set {PAIRINGS_VARIABLE} or HOME to a folder in which this user may write"

_log = logging.getLogger("zyre")
#: Guards ``_shared`` and each ``Pairings``. Whoever also locks a folder takes that lock first.
_lock = threading.RLock()
_shared: Final[dict[str, Pairings]] = {}


class Pairings:
    """The pairings in one folder, or in memory if ``folder`` is None. Any thread may call the methods. The first
    ``refresh`` reads the list."""

    def __init__(self, folder: PairingFolder | None) -> None:
        self.folder = folder
        self.keys, self._key_problem = _load_key(folder)
        self.stored: PairingList | None = None
        """None until the first pairing."""
        self.grants: Mapping[str, Grant] = {self.keys.public: PAIRED}
        """The rights of computers, by their public keys. Each change of any attribute replaces this object."""
        self.introduction = ""
        """The text by which this computer introduces itself to own computers that do not know its key yet."""
        self.shared_list = b""
        """The list of own computers, as they send it to each other. Empty if there has never been another one."""
        self.is_private = False
        """Whether ``zyre private on`` is in force."""
        self._list_problem = ""
        self._state: tuple[int, ...] | None = ()
        """That of the list's file when it was read. None if it could not be read."""
        self._unsaved: OwnComputers | None = None
        self._warnings: set[str] = set()

    @property
    def problem(self) -> str:
        """Why the user's pairings are not in force in this process, with the remedy. Usually empty."""
        return self._key_problem or self._list_problem

    # -- reading ---------------------------------------------------------------------------------------------------

    def refresh(self) -> None:
        """Read the pairings again if their files have changed."""
        if (folder := self.folder) is None:
            return
        try:
            with _lock:
                if folder.has(PRIVATE) != self.is_private:
                    self.is_private = not self.is_private
                    self.grants = dict(self.grants)
                if folder.state_of(LIST) != self._state:
                    self._read(folder)
        except OSError as error:
            self._close(f"{folder.path_of(LIST)} cannot be read ({error.strerror})")
        except ValueError as error:
            self._on_damage(folder, error)

    def _read(self, folder: PairingFolder) -> None:
        """Raises OSError, and ValueError if the list is damaged. The caller holds ``_lock``."""
        state, stored = folder.state_of(LIST), None
        if (text := folder.read(LIST)) is not None:
            with delaying_forks():
                from zyre.security.pairing_list import PairingList  # only here, because many computers have no list

            try:
                stored = PairingList.decode(text)
            except DecodeError as error:
                raise ValueError(str(error)) from None
        self._list_problem = ""
        if stored is not None and stored.own.me.key != self.keys.public:
            is_new_key = (keys := _intact_key(folder)) is not None and keys.public == stored.own.me.key
            remedy = "Restart this program" if is_new_key else _PAIR_AGAIN
            stored, self._list_problem = None, f"the pairings in {folder.path} belong to another key. {remedy}"
        if stored is not None and self._unsaved is not None:
            stored = stored.with_own(stored.own.merged(self._unsaved, lambda voucher: True).after_own_removal())
        self._use(stored)
        self._state = state

    def _on_damage(self, folder: PairingFolder, why: ValueError) -> None:
        """Use no part of a damaged list, because the lost part may be a removal."""
        loss = "no other computer is paired"
        self._close(f"{folder.path_of(LIST)} was damaged. {_PAIR_AGAIN}")
        try:
            with folder.locked(), _lock:
                try:
                    self._read(folder)  # another process may have replaced the file
                except ValueError:
                    self._state = folder.state_of(LIST)
                    folder.give_up(LIST, why, loss=loss, remedy=_PAIR_AGAIN)
        except OSError:
            self._warn(f"{folder.path_of(LIST)} is damaged ({why}): {loss}. {_PAIR_AGAIN}")

    def _close(self, problem: str) -> None:
        with _lock:
            self._use(None)
            self._list_problem, self._state = problem, None

    def _use(self, stored: PairingList | None) -> None:
        if stored == self.stored:
            return
        if stored is None or not stored.own.vouchers:
            self.shared_list, self.introduction = b"", ""
        else:
            self.shared_list = stored.own.encode()
            chains = (voucher.encode() for voucher in stored.own.chains())
            self.introduction = " ".join((self._digest_for(self.keys.public), *chains))
        self.grants = {self.keys.public: PAIRED} if stored is None else stored.grants()
        self.stored = stored

    def _digest_for(self, key: str) -> str:
        """The digest that the computer with this key announces if it has our list. It depends on the key, so that
        strangers cannot see which computers have the same list."""
        return hashlib.blake2b(self.shared_list, key=key.encode(), digest_size=8).hexdigest()

    def is_other_own(self, key: str) -> bool:
        """Whether a public key belongs to another computer of this user."""
        return key != self.keys.public and self.grants.get(key) == PAIRED

    def has_other_list(self, key: str, introduction: str) -> bool:
        """Whether an introduction comes from another computer of this user whose list differs from ours, or from one
        that was removed."""
        if not self.is_other_own(key):
            return bool(self.list_for(key))
        return introduction.partition(" ")[0] != self._digest_for(key)

    def list_for(self, key: str) -> bytes:
        """What the computer with this key may learn of the list: all of it, only its own removal, or nothing."""
        if (stored := self.stored) is not None and key in stored.own.removals and key not in self.grants:
            return stored.own.notice_for(key).encode()
        return self.shared_list if self.is_other_own(key) else b""

    # -- changes by the user's commands ----------------------------------------------------------------------------

    def writable_folder(self) -> PairingFolder:
        """Raises StoreError if the key is not stored."""
        if self.folder is None or self._key_problem:
            raise StoreError(self._key_problem)
        return self.folder

    def change(self, edit: Callable[[PairingList | None], PairingList | None], *, is_trial: bool = False) -> None:
        """Store the result of ``edit``, which gets the present list. With ``is_trial``, only find out whether that
        would work. Raises OSError."""
        folder = self.writable_folder()
        self.refresh()  # sets a damaged list aside
        with folder.locked(), _lock:
            try:
                self._read(folder)
            except ValueError as error:
                raise StoreError(f"{folder.path_of(LIST)} is damaged ({error}): delete it") from None
            edited = edit(self.stored)
            if edited is not None and (edited != self.stored or self._unsaved is not None):
                folder.write(LIST, edited.encode(), is_trial=is_trial)
                self._unsaved = self._unsaved if is_trial else None
                self._read(folder)

    def set_private(self, is_private: bool) -> None:
        """Raises OSError."""
        folder = self.writable_folder()
        with folder.locked():
            if is_private:
                folder.write(PRIVATE, "While this file exists, nodes meet only paired computers.")
            else:
                with suppress(FileNotFoundError):
                    os.unlink(folder.path_of(PRIVATE))
        self.refresh()

    # -- changes by the user's other computers ---------------------------------------------------------------------

    def learn(self, key: str, introduction: str) -> None:
        """Add the computer with this public key, if its ``introduction`` has a chain of vouchers from one of the user's
        computers. Anybody can send one, but no signature is verified unless it names a known signer."""
        if (stored := self.stored) is None or self.grants.get(key) == PAIRED or " " not in introduction:
            return
        from zyre.security.own_computers import MAX_CHAIN, OwnComputers, Voucher

        try:
            vouchers = frozenset(map(Voucher.decode, introduction.split(" ", MAX_CHAIN)[1:]))
        except DecodeError:
            return
        self._merge(OwnComputers(stored.own.me, vouchers), lambda before, after: key in after.keys)

    def take_list(self, key: str, shared_list: bytes) -> None:
        """Merge the list that the computer with this proven key has sent, if it is one of the user's."""
        self.refresh()
        if (stored := self.stored) is not None and self.is_other_own(key) and shared_list != self.shared_list:
            with suppress(DecodeError):
                other = stored.own.decode(stored.own.me, shared_list)
                self._merge(other, lambda before, after: key in before.keys)

    def _merge(self, other: OwnComputers, counts: Callable[[OwnComputers, OwnComputers], bool]) -> None:
        """``counts`` gets our list before and after the merge. It is asked again when the folder is locked, because a
        removal may have been stored in the meantime."""

        def edit(stored: PairingList | None) -> PairingList | None:
            if stored is None:
                return None
            merged = stored.own.merged(other, is_genuine).after_own_removal()
            return stored.with_own(merged) if counts(stored.own, merged) else stored

        try:
            if edit(stored := self.stored) != stored:
                self.change(edit)
        except OSError as error:
            self._warn(f"a change of the pairings holds only until this program ends: {error}")
            with _lock:
                if (edited := edit(self.stored)) is not None:
                    self._unsaved = edited.own
                    self._use(edited)

    def _warn(self, warning: str) -> None:
        if warning not in self._warnings:
            self._warnings.add(warning)
            _log.warning("%s", warning)


def is_genuine(voucher: Voucher) -> bool:
    """Whether a voucher has the signature of its signer. False without the library ``cryptography``."""
    with delaying_forks():
        from zyre.engine.security.signing import is_signed

        try:
            return is_signed(voucher.signer, voucher.signature, voucher.signed)
        except InvalidConfig, ValueError:
            return False


def _pair_of(secret: str) -> KeyPair:
    return KeyPair(zmq.curve_public(secret.encode()).decode(), secret)


@cache
def _key_in_memory(place: str) -> KeyPair:
    return _pair_of(zmq.curve_keypair()[1].decode())


def _read_key(folder: PairingFolder) -> KeyPair | None:
    """Raises OSError, and ValueError if the file is damaged."""
    if (secret := folder.read(KEY)) is not None and not is_key(secret):
        raise ValueError("it has no key")
    return None if secret is None else _pair_of(secret)


def _intact_key(folder: PairingFolder) -> KeyPair | None:
    """None if the file is missing or damaged. Raises OSError."""
    try:
        return _read_key(folder)
    except ValueError:
        return None


def _load_key(folder: PairingFolder | None) -> tuple[KeyPair, str]:
    """Read or create the user's key. If it exists only in memory, the second result says why."""
    if folder is None:
        return _key_in_memory(""), f"this user has no home folder for a key, so nothing is paired. {_OTHER_FOLDER}"
    try:
        if (keys := _intact_key(folder)) is not None:
            return keys, ""
        with folder.locked():  # another first node may be creating the key, too
            try:
                keys = _read_key(folder)
            except ValueError as error:
                folder.give_up(KEY, error, loss="this computer gets a new key, and is not paired", remedy=_PAIR_AGAIN)
                keys = None
            if keys is None:
                keys = _pair_of(zmq.curve_keypair()[1].decode())
                folder.write(KEY, keys.secret)
            return keys, ""
    except OSError as error:
        why = f"no key can be kept in {folder.path} ({error.strerror}), so nothing is paired. {_OTHER_FOLDER}"
        return _key_in_memory(folder.path), why


def shared_pairings() -> Pairings:
    """The pairings of the present user, which all nodes of this process share. The first call creates the key."""
    watch_forks()
    found = Pairings(folder := folder_of_user())
    place = "" if folder is None else folder.path
    with _lock:
        if place not in _shared or _shared[place].keys != found.keys:  # the user may have deleted the folder
            _shared[place] = found
        shared = _shared[place]
    shared.refresh()
    return shared


def known_problem() -> str:
    """The ``problem`` of the present user's pairings. Empty if no node has read them."""
    folder = folder_of_user()
    pairings = _shared.get("" if folder is None else folder.path)
    return "" if pairings is None else pairings.problem


def _after_fork() -> None:
    global _lock
    _lock = threading.RLock()


on_fork(in_child=_after_fork)
