"""``zyre private``: keep messages, too, between paired computers."""

from __future__ import annotations

from typing import Any

import click

import zyre
from zyre.cli.common.options import json_option, seconds_option
from zyre.cli.common.output import Output, make_output
from zyre.cli.common.terminal import warn
from zyre.cli.security_and_network import pair
from zyre.cli.security_and_network.authority import default_name
from zyre.cli.security_and_network.invite_and_enroll import place_of, port_option, typed_code
from zyre.cli.security_and_network.pair import interface_option, name_option
from zyre.cli.security_and_network.pairing_dialogue import Dialogue
from zyre.cli.security_and_network.private_membership import invite_member, list_members, remove_member
from zyre.engine.network.interfaces import choose_interfaces
from zyre.engine.pairing.ceremony import Paired
from zyre.engine.pairing.pairings import shared_pairings
from zyre.engine.security.arguments_and_environment import is_private_ignored
from zyre.engine.security.authority import load_member, new_request
from zyre.engine.security.enrolling import calling_on, find_invitation, request_of, store_membership
from zyre.engine.security.enrolment import Channel
from zyre.engine.security.private_computer import PrivateComputer
from zyre.security.certificate import Certificate
from zyre.security.credential import NAME
from zyre.security.invitation_codes import read_code
from zyre.support.plain_text import safe_join

__all__ = ["private"]


@click.group()
def private() -> None:
    """Keep messages, too, between paired computers.

    After 'zyre private on', the commands and programs of this user meet only computers that 'zyre pair' has paired. The
    option --open runs one command open.

    'invite' and 'join' pair two computers and make both private.
    """


@private.command()
@json_option
def on(as_json: bool) -> None:
    """Meet only paired computers."""
    computer, pairings = PrivateComputer(), shared_pairings()
    if not computer.has_membership:
        if computer.off.exists() and not any(map(pairings.is_other_own, pairings.grants)):
            computer.switch_on(computer.off)
        else:
            pairings.set_private(True)
    _report_private(computer, make_output(as_json))


@private.command()
@json_option
def off(as_json: bool) -> None:
    """Exchange messages with all computers again."""
    computer, pairings = PrivateComputer(), shared_pairings()
    sentence = "This computer exchanges messages with all others. The rest is only for paired computers."
    if pairings.is_private:
        pairings.set_private(False)
    if computer.has_membership:
        computer.switch_off()
        sentence += f" Its membership stays in {computer.off}, for 'zyre private on'."
    make_output(as_json).result("open", sentence)


@private.command()
@name_option
@seconds_option("--timeout", default=600.0, help="How long the code is valid.")
@interface_option
@port_option
@json_option
def invite(name: str | None, timeout: float, interface: str | None, port: int, as_json: bool) -> None:
    """Show a code with which another computer joins.

    This computer becomes private when the other one has joined.
    """
    computer, output = PrivateComputer(), make_output(as_json)
    choose_interfaces(interface)  # refuses a misspelt name
    if computer.has_membership:
        invite_member(computer, output, interface, port, timeout)
        return
    party = pair.new_party(name, is_private=True)
    was_private = party.pairings.is_private
    dialogue = Dialogue(party, output, port, timeout, interface, command="zyre private join")
    paired = dialogue.run(dialogue.show())
    output.result("joined", safe_join([f"{paired.name} has joined.", *pair.rights_of(paired)]), name=paired.name)
    if not was_private:
        _report_private(computer, output)
    pair.pass_on(party.pairings, paired, interface, port)


@private.command()
@click.argument("words", nargs=-1, metavar="[CODE]")
@name_option
@click.option("--host", metavar="HOST:PORT", help="Address of the other computer.  [default: found by broadcast]")
@seconds_option("--timeout", default=60.0, help="How long to search for the invitation.")
@port_option
@json_option
def join(words: tuple[str, ...], name: str | None, host: str | None, timeout: float, port: int, as_json: bool) -> None:
    """Join with the code of 'zyre private invite'.

    Without CODE, it asks for the code, so that other users of this computer cannot see it.
    """
    computer, output = PrivateComputer(), make_output(as_json)
    if computer.has_membership:
        raise click.UsageError("this computer is private already: to join other ones, run 'zyre private off' first")
    party, place = pair.new_party(name, is_private=True), place_of(host) if host else None
    number, code = read_code(" ".join(words) or typed_code())
    dialogue = Dialogue(party, output, port, timeout)

    async def accept() -> Paired | None:
        # Only the answer shows whether the other computer pairs, or has a membership.
        keys = new_request(party.name.text)
        address, tcp = place or await find_invitation(number, port, timeout)
        async with calling_on(code, address, tcp, party.greeting() | request_of(keys)) as (channel, answer):
            if "authority" not in answer:
                return await dialogue.answer(channel, answer)
            await _become_member(computer, channel, keys, answer)
            return None

    try:
        paired = dialogue.run(accept())
    except zyre.AddressInUse:
        raise
    except zyre.NetworkError as error:
        raise zyre.NetworkError(f"{error}. A code works once, while 'zyre private invite' waits for it.") from None
    _report_private(computer, output)
    if paired is not None:
        for line in (f"Paired with {paired.name}.", *pair.rights_of(paired)):
            output.hint(line)
        pair.pass_on(party.pairings, paired, None, port)


async def _become_member(
    computer: PrivateComputer, channel: Channel, keys: Certificate, answer: dict[str, Any]
) -> None:
    with computer.draft() as draft:
        store_membership(keys, answer, draft)
        await channel.send({"done": True})
        await channel.receive()
        computer.switch_on(draft)


@private.command("list")
@interface_option
@port_option
@json_option
def list_computers(interface: str | None, port: int, as_json: bool) -> None:
    """Show which computers belong."""
    computer, output = PrivateComputer(), make_output(as_json)
    if computer.has_membership:
        list_members(computer, output, interface, port)
    elif shared_pairings().is_private:
        pair.list_computers(output, interface, port)
    else:
        output.result("open", "This computer is not private. 'zyre pair list' shows its paired computers.")


@private.command()
@click.argument("name")
@interface_option
@port_option
@json_option
def remove(name: str, interface: str | None, port: int, as_json: bool) -> None:
    """Shut a lost computer out."""
    computer, output = PrivateComputer(), make_output(as_json)
    if computer.has_membership:
        remove_member(computer, name, output, interface, port)
    else:
        pair.remove(name, output, interface, port)


def _report_private(computer: PrivateComputer, output: Output) -> None:
    if computer.has_membership:
        name, directory = load_member(computer.directory).certificate.metadata[NAME], str(computer.directory)
        remarks = ["Restart the programs that run already, because they stay open."]
    else:
        pairings = shared_pairings()
        name = default_name() if pairings.stored is None else pairings.stored.names()[pairings.keys.public]
        directory = pairings.writable_folder().path
        remarks = ["It meets no other computer until you run 'zyre pair' on both."] * (len(pairings.grants) == 1)
    output.result(
        "private", safe_join([f"This computer, {name}, is private now.", *remarks]), name=name, directory=directory
    )
    pair.warn_of_variables()
    if is_private_ignored():
        warn("zyre: the variable ZYRE_PRIVATE is set, and has precedence: remove it")
