"""The revocations of devices."""

from tests.damage.frame import Format
from zyre.devices.keys.marks import MarkFolder, new_revocation

FORMATS = [
    Format(
        "revoked devices",
        write=lambda folder: MarkFolder(folder / "pin").add(map(new_revocation, ("bulb", "sensor"))),
        read=lambda folder: dict(MarkFolder(folder / "pin").read()),
        files=("pin/*.mark",),
        most_lost=lambda damage: 0,
    )
]
