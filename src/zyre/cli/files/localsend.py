"""``zyre localsend``: exchange files with the app LocalSend on phones and computers."""

from __future__ import annotations

import math
import os
import time
from functools import partial
from pathlib import Path
from typing import Final

import click

from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import DrivePath, combined, ending_options, for_option, json_option, seconds_option
from zyre.cli.common.output import counted, make_output
from zyre.cli.common.progress import follow, readable
from zyre.cli.common.secret_values import SOURCES, Secret
from zyre.cli.common.waiting import deadline_after, sleep_until
from zyre.cli.files.paths import existing
from zyre.cli.files.receive import ask
from zyre.errors import IdentityInUse, InvalidPeer
from zyre.localsend import Device, Offer, RemoteDevice
from zyre.support.system.command_lines import quote

__all__ = ["localsend"]

#: Seconds between two checks whether this computer has a new address.
_ADDRESS_POLL_INTERVAL: Final = 0.5


#: File with this computer's LocalSend certificate. It is kept, so that the apps recognize the computer in later runs.
_CERTIFICATE = Path(click.get_app_dir("zyre")) / "localsend.pem"


@click.group()
def localsend() -> None:
    """Exchange files with the app LocalSend on phones and computers.

    The app has to be open, in the same network.
    """


#: The options that describe this device.
_device_options = combined(
    click.option("--name", metavar="NAME", help="Name that the apps show.  [default: name of this host]"),
    click.option("--interface", metavar="NAME|IP", help="Network interfaces to use.  [default: ZYRE_INTERFACE]"),
    click.option("--plain", is_flag=True, help="Use HTTP without encryption, as set in the other apps."),
)


def _open(name: str | None, interface: str | None, plain: bool, pin: str = "") -> Device:
    open_device = partial(Device, name, interface=interface, encrypted=not plain, pin=pin)
    try:
        return open_device(certificate=None if plain else _CERTIFICATE)
    except IdentityInUse:  # another command uses the certificate, so appear as a second device
        return open_device()


@localsend.command("list")
@seconds_option("--timeout", default=2.0, help="How long to wait for answers.")
@_device_options
@json_option
def list_devices(name: str | None, interface: str | None, plain: bool, timeout: float, as_json: bool) -> None:
    """List the devices on the network. Exit code 1 if there are none."""
    with _open(name, interface, plain) as device:
        found = device.devices(timeout)
    if not found:
        raise NoResult(f"no device answered within {timeout:g} s: is LocalSend open there, in the same network?")
    output = make_output(as_json)
    for one in found:
        output.result("device", _line(one), **one.fields(), address=one.address)


def _line(device: RemoteDevice) -> str:
    about = ", ".join(text for text in (device.model, device.kind) if text)
    return f"{device.name}  {device.endpoint}  {about}"


@localsend.command()
@click.argument("paths", nargs=-1, type=existing, metavar="PATH...")
@click.argument("target", metavar="DEVICE")
@click.option(
    "--pin", type=Secret("PIN"), default="", metavar="PIN", help=f"PIN that the other device asks for. {SOURCES}"
)
@seconds_option("--timeout", default=5.0, help="Seconds to look for the device.")
@_device_options
@json_option
def send(
    name: str | None,
    interface: str | None,
    plain: bool,
    paths: tuple[str, ...],
    target: str,
    pin: str,
    timeout: float,
    as_json: bool,
) -> None:
    """Send files and folders to DEVICE: its name in 'zyre localsend list', or its address.

    The other device asks its user. Exit code 1 if it does not get the files.
    """
    if not paths:
        raise click.UsageError(f"say what to send, and to which device: zyre localsend send {quote(target)} DEVICE")
    output = make_output(as_json)
    with _open(name, interface, plain) as device:
        try:
            receiver = device.find(target, timeout)
        except InvalidPeer as error:
            raise NoResult(str(error)) from None
        transfer = device.send(receiver, *paths, pin=pin)
        output.hint(f"{receiver.name} asks its user")
        last = follow(transfer, ", ".join(os.path.basename(os.path.abspath(path)) for path in paths), as_json)
    if last.state != "done":
        raise NoResult(f"not sent: {last.state}, {last.why}")
    remark = f" ({last.why})" if last.why else ""
    output.result("sent", f"sent {last.total:,} bytes to {receiver.name}{remark}", bytes=last.total, name=receiver.name)


@localsend.command()
@click.option(
    "--into",
    "folder",
    type=DrivePath(readable=False),
    default=".",
    show_default=True,
    metavar="DIR",
    help="Folder for the files.",
)
@click.option("--yes", is_flag=True, help="Accept all files without a question.")
@click.option("--pin", type=Secret("PIN"), default="", metavar="PIN", help=f"Ask senders for this PIN. {SOURCES}")
@ending_options("transfers")
@_device_options
@json_option
def receive(
    name: str | None,
    interface: str | None,
    plain: bool,
    folder: str,
    yes: bool,
    pin: str,
    count: int | None,
    seconds: float | None,
    as_json: bool,
) -> None:
    """Appear in LocalSend's apps and receive files, until Ctrl-C. Asks before each transfer, unless --yes is given.

    Nothing is overwritten: a file whose name is taken gets a number.
    """
    if as_json and not yes:
        raise click.UsageError("--json cannot ask questions: add --yes")
    output = make_output(as_json)
    deadline = deadline_after(seconds)
    received = 0
    with _open(name, interface, plain, pin) as device:
        inbox = device.receive(folder, "always" if yes else _ask)
        output.hint(f"{device.name} receives files into {inbox.folder}; Ctrl-C ends it")
        while count is None or received < count:
            left = None if deadline is None else deadline - time.monotonic()
            transfer = None if left is not None and left <= 0 else inbox.next(left)
            if transfer is None:
                break
            sender = transfer.offer.device.name
            last = follow(transfer, f"from {sender}", as_json)
            received += last.state == "done"
            names = ", ".join(path.name for path in transfer.paths) or "nothing"
            sentence = f"{last.state}: {names} from {sender}" + (f" ({last.why})" if last.why else "")
            paths = [str(path) for path in transfer.paths]
            output.result("received", sentence, state=last.state, why=last.why, name=sender, paths=paths)
    if count is not None and received < count:
        raise NoResult(f"{received} of {count} transfers arrived in time")


def _ask(offer: Offer) -> bool:
    shown = ", ".join(file.name for file in offer.files[:8]) + (", ..." if len(offer.files) > 8 else "")
    files = counted(len(offer.files), "file")
    return ask(f"{offer.device.name} ({offer.device.address}) sends {shown}: {files}, {readable(offer.size)}.")


@localsend.command()
@click.argument("paths", nargs=-1, required=True, type=existing, metavar="PATH...")
@click.option("--pin", type=Secret("PIN"), default="", metavar="PIN", help=f"Ask for this PIN. {SOURCES}")
@for_option
@click.option("--name", metavar="NAME", help="Title of the page.  [default: name of this host]")
@click.option("--interface", metavar="NAME|IP", help="Network interfaces to use.  [default: ZYRE_INTERFACE]")
@json_option
def share(
    paths: tuple[str, ...], pin: str, seconds: float | None, name: str | None, interface: str | None, as_json: bool
) -> None:
    """Let browsers on the network download files, until Ctrl-C. Uses HTTP without encryption."""
    with _open(name, interface, True, pin) as device:
        device.share(*paths)
        shown, deadline = "", deadline_after(seconds) or math.inf
        while not shown or time.monotonic() < deadline:
            if shown != device.url:
                shown = device.url
                make_output(as_json).result("shared", f"open {shown} in a browser", address=shown)
            sleep_until(min(deadline, time.monotonic() + _ADDRESS_POLL_INTERVAL))
