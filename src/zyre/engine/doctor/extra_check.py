"""Notices that the extra ``security`` is missing."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from importlib.util import find_spec

from zyre.diagnosis import Finding
from zyre.engine.direct.ciphers import ciphers
from zyre.support.installation import how_to_install

__all__ = ["check_extra"]


def check_extra() -> Iterator[Finding]:
    """Yield a finding if the optional dependencies of the extra ``security`` aren't installed.

    The finding has only the severity of a note, even for a secured node. Messages still arrive without these packages,
    so a health check shouldn't fail because of them.
    """
    if ciphers() and find_spec("spake2") is not None:
        return
    cost = "'zyre invite' and 'zyre enroll' do not work"
    if not ciphers():
        cost = f"encrypted messages between computers take about twice as long, and {cost}"
    finding = Finding.of("no-security-extra", "security", detail=cost)
    yield replace(finding, remedy=f"To add it, {how_to_install('security')}.")
