"""Lets Syncthing share a folder between the computers of a room."""

from __future__ import annotations

import time
from pathlib import Path
from xml.etree.ElementTree import Element, ElementTree, SubElement

from bench.air.room import Room, address_of

__all__ = ["share_by_syncthing"]

#: Switches off everything that would look for the Internet or for other devices.
_OPTIONS = {
    "listenAddress": "tcp://0.0.0.0:22000",
    "globalAnnounceEnabled": "false",
    "localAnnounceEnabled": "false",
    "relaysEnabled": "false",
    "natEnabled": "false",
    "crashReportingEnabled": "false",
    "urAccepted": "-1",
    "autoUpgradeIntervalH": "0",
}


def share_by_syncthing(room: Room, folders: list[Path]) -> None:
    """Start it on one computer for each folder."""
    devices = [_new_device(room, computer) for computer in range(len(folders))]
    for computer, folder in enumerate(folders):
        ElementTree(_configuration(folder, devices)).write(room.folder(computer) / "config.xml")
        room.serve(computer, "syncthing", "serve", "--home", room.folder(computer), "--no-browser", "--no-restart")
        time.sleep(2)  # two that dial each other at the same moment try again only much later


def _new_device(room: Room, computer: int) -> str:
    room.run(computer, "syncthing", "generate", "--home", room.folder(computer))
    device = ElementTree(file=room.folder(computer) / "config.xml").find("device")
    assert device is not None
    return device.attrib["id"]


def _configuration(path: Path, devices: list[str]) -> Element:
    root = Element("configuration", version="36")
    folder = SubElement(root, "folder", id="shared", path=str(path), fsWatcherEnabled="true", fsWatcherDelayS="1")
    for computer, device in enumerate(devices):
        SubElement(folder, "device", id=device)
        SubElement(SubElement(root, "device", id=device), "address").text = f"tcp://{address_of(computer)}:22000"
    SubElement(root, "gui", enabled="false")
    options = SubElement(root, "options")
    for name, value in _OPTIONS.items():
        SubElement(options, name).text = value
    return root
