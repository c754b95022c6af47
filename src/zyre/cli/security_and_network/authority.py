"""``zyre keys authority``, ``sign``, ``renew`` and ``revoke``: manage the members of a secured cluster.

One machine is the authority of the cluster: it signs the certificates of all members.
"""

from __future__ import annotations

import os
import socket
from pathlib import Path

import click

import zyre
from zyre.cli.common.options import (
    NodeSettings,
    UserPath,
    combined,
    json_option,
    node_options,
    setting_of,
    timeout_option,
)
from zyre.cli.common.output import make_output
from zyre.cli.common.terminal import warn
from zyre.cli.security_and_network.device_keys import may_have_devices, revoke_devices
from zyre.engine.security.arguments_and_environment import private_membership
from zyre.engine.security.authority import (
    AUTHORITY,
    DAYS,
    ISSUED_FOLDER,
    NODE,
    REVOKED,
    Authority,
    join_cluster,
    new_request,
)
from zyre.security.credential import NAME, SIGNING_KEY
from zyre.support.disk.textfiles import user_path
from zyre.support.environment import from_environment
from zyre.support.installation import how_to_install
from zyre.support.plain_text import safe_join

__all__ = [
    "authority",
    "membership_option",
    "default_name",
    "permission_options",
    "permissions",
    "present_name",
    "renew",
    "revoke",
    "sign",
]

_HOME = "~/.zyre"


def _default_directory() -> str:
    usual = os.path.expanduser(_HOME)
    return from_environment("ZYRE_MEMBERSHIP") or (usual if os.path.exists(usual) else private_membership() or usual)


#: The directory with the keys that make this machine a member of a cluster.
membership_option = click.option(
    "--membership",
    "directory",
    type=UserPath(file_okay=False),
    metavar="DIRECTORY",
    default=_default_directory,
    help="Directory of the membership of this machine.  [default: ZYRE_MEMBERSHIP, else ~/.zyre]",
)

days_option = click.option(
    "--days", type=click.FloatRange(0, 36500, min_open=True), default=DAYS, show_default=True, metavar="N",
    help="Lifetime of the certificate in days.",
)  # fmt: skip

#: The options for the permissions and the lifetime of a certificate.
permission_options = combined(
    click.option("--renew", is_flag=True, help="Replace the key of an existing member."),
    days_option,
    click.option(
        "--groups",
        metavar="NAMES",
        help="Groups that the member may join, separated by commas; patterns are allowed: 'lab-*, public'.  [default: "
        "all; for a renewed member, the same as before]",
    ),
)


def permissions(groups: str | None) -> dict[str, str]:
    """The permissions that a certificate contains, from the value of ``--groups``."""
    return {} if groups is None else {"groups": groups}


def default_name() -> str:
    """A member name from the host name of this machine."""
    return _as_name(socket.gethostname()) or "node"


def present_name(folder: Path) -> str:
    """The current member name of this machine. Empty if it is not a member, or if its files are damaged."""
    try:
        return zyre.load_certificate(folder / NODE).metadata.get(NAME, "")
    except OSError, zyre.ZyreError:
        return ""


def _as_name(text: str) -> str:
    """Replace the characters that the name of a member or cluster cannot have. The result may be empty."""
    letters = "".join(c if c.isascii() and (c.isalnum() or c in "._-") else "-" for c in text)
    return letters.strip("._-")[:63]


@click.command()
@membership_option
@click.option("--name", metavar="NAME", help="Name of the cluster.  [default: name of the directory]")
@click.option("--node", metavar="NAME", help="Member name of this machine.  [default: its host name]")
@json_option
def authority(directory: str, name: str | None, node: str | None, as_json: bool) -> None:
    """Create a cluster: this machine becomes its authority and its first member.

    To add another machine, run 'zyre invite' here and 'zyre enroll' there.
    """
    cluster = name or _as_name(Path(user_path(directory)).resolve().name) or "cluster"
    request = new_request(node or default_name())  # first, because it rejects an invalid name
    founded = Authority.found(directory, cluster)
    certificate = founded.issue(request)
    mine = zyre.Certificate(request.public_key, request.secret_key, certificate.metadata)
    join_cluster(directory, cluster, founded.public, mine)
    lines = (
        f"this machine is the authority of the cluster {cluster!r}, and its member {certificate.metadata[NAME]!r}",
        f"to secure the nodes on this machine: {setting_of('ZYRE_MEMBERSHIP', directory)}",
        "to add another machine: zyre invite",
    )
    make_output(as_json).result(
        "authority", safe_join(lines), cluster=cluster, directory=directory, member=certificate.metadata[NAME]
    )


@click.command()
@click.argument("path", type=click.Path(dir_okay=False, exists=True))
@membership_option
@permission_options
@json_option
def sign(path: str, directory: str, groups: str | None, days: float, renew: bool, as_json: bool) -> None:
    """Sign a certificate that was made with 'zyre keys init' on another machine. Replaces the file PATH.

    For machines without a network connection to this one. Copy three files into DIRECTORY there: the signed certificate
    as node.cert, the secret one as node.cert_secret, and the file 'authority' from here. With a network connection,
    'zyre invite' does all this.
    """
    certificate = zyre.load_certificate(path).public
    if SIGNING_KEY not in certificate.metadata:
        raise zyre.InvalidConfig(
            f"{path} has no {SIGNING_KEY}: run 'zyre keys init' again after installing cryptography; "
            f"{how_to_install('security')}"
        )
    signed = Authority(directory).issue(certificate, days=days, renew=renew, **permissions(groups))
    zyre.save_certificate(signed, path)
    member = signed.metadata[NAME]
    make_output(as_json).result(
        "signed", f"{path} is signed: {member!r} is now a member of the cluster", path=path, name=member
    )


@click.command()
@membership_option
@days_option
@json_option
def renew(directory: str, days: float, as_json: bool) -> None:
    """Give the authority's own machine a new key. For other machines, use 'zyre invite --renew' and 'zyre enroll
    --renew'.

    Running nodes load it within two seconds and inform their peers. The old keys stay valid until 'zyre keys revoke
    NAME --former'. Also run this after you have restored the directory, or only its file authority_secret, from a
    backup.
    """
    founded = Authority(directory)
    is_bare = not (founded.directory / AUTHORITY).exists()
    name = present_name(founded.directory) or default_name()
    request = new_request(name)
    certificate = founded.issue(request, days=days, renew=True)
    mine = zyre.Certificate(request.public_key, request.secret_key, certificate.metadata)
    join_cluster(directory, founded.cluster, founded.public, mine)
    if is_bare:
        warn(
            f"zyre: if keys were revoked before, copy the file {REVOKED!r} from another member into {directory}: "
            "the next 'zyre keys revoke' replaces the list of all members"
        )
    sentence = f"{name} has a new key: {mine.public_key}"
    make_output(as_json).result("renewed", sentence, name=name, public_key=mine.public_key)


@click.command()
@click.argument("names", nargs=-1, required=True, metavar="NAME|KEY...")
@click.option("--former", is_flag=True, help="Revoke only the old keys of members that have a new one.")
@click.option("--device", "are_devices", is_flag=True, help="Revoke devices, even if members have the same names.")
@timeout_option
@node_options
def revoke(
    names: tuple[str, ...], former: bool, are_devices: bool, timeout: float, settings: NodeSettings, as_json: bool
) -> None:
    """Remove members or devices from the cluster.

    For a member, run this on the authority's machine. Nodes that run here with its directory (--membership, else
    ~/.zyre) notice within two seconds and inform all other nodes, which disconnect the member and refuse it from then
    on. If no node runs here, copy the file 'revoked' into the membership directory of a machine with a running node.

    For a device, run this where you made its key, with the same --cluster. All keys of the name end, and the
    output names the hosts that have stored this.
    """
    if former and are_devices:
        raise click.UsageError("--former is for members: revoke the device, and then make a new key for it")
    directory = settings.membership or _default_directory()
    members = () if are_devices else names if former else _members_among(names, directory)
    if members:
        keys = Authority(directory).revoke(*members, former_only=former)
        words = "the key" if len(keys) == 1 else f"{len(keys)} keys"
        make_output(as_json).result("revoked", f"revoked {words} of {', '.join(members)}", keys=list(keys))
        if may_have_devices() and not former:
            warn("zyre: this was a member. For a device of the same name, add --device")
    if devices := tuple(name for name in names if name not in members):
        revoke_devices(devices, settings, timeout, as_json)


def _members_among(names: tuple[str, ...], directory: str) -> tuple[str, ...]:
    """Return those of ``names`` that are names or keys of cluster members. The caller treats the others as devices."""
    if not may_have_devices():
        return names
    if not (Path(user_path(directory)) / ISSUED_FOLDER).exists():
        return ()
    issued = Authority(directory).issued(*names)
    known = {word for member in issued for word in (member.metadata.get(NAME), member.public_key)}
    return tuple(name for name in names if name in known)
