"""For each layout of the manual: the code that encodes and decodes it.

Fields reach the code by their names in the manual, so two swapped fields of one type are noticed.
"""

import base64
from collections.abc import Callable
from functools import partial
from ipaddress import ip_address
from itertools import islice
from types import NoneType, SimpleNamespace
from typing import NamedTuple, get_args, get_origin, get_type_hints

from zyre.core.newest import wire as newest
from zyre.core.ways import wire as ways
from zyre.identity import PeerId
from zyre.requests import wire as calls
from zyre.security import credential
from zyre.security.certificate import Certificate
from zyre.security.keys import encode_key
from zyre.security.revocation import Revocations
from zyre.services import knocking, reach
from zyre.services.tree import wire as tree
from zyre.services.tree.machine import BRANCH
from zyre.state import wire as state
from zyre.wire import (
    batch,
    bundle,
    chunk,
    circuits,
    delivery_reports,
    direct,
    direct_offers,
    direct_stream,
    door,
    durable,
    fences,
    gaps,
    guests,
    incarnations,
    indirect_probe,
    lossless,
    relay,
    roster,
    services,
    state_sync,
    zre,
)
from zyre.wire import retained as topics
from zyre.wire.discovery import beacon, gossip, introductions, sealed_beacon, zgossip
from zyre.wire.elections import leases, polls, terms
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.security import key_rotation, pairing, revocations
from zyre.wire.security.signed_roster import SignedCopy, SignedEntry


class Binding(NamedTuple):
    make: Callable
    """From the fields in the manual to the value in the code."""
    encode: Callable
    """From that value to the frames."""
    decode: Callable


def convert(hint, value):
    """Give a value of the manual the type that it has in the code."""
    if NoneType in get_args(hint) and isinstance(value, list):
        return convert(get_args(hint)[0], value[0]) if value else None
    if isinstance(value, list):
        return get_origin(hint)(convert(get_args(hint)[0], one) for one in value)
    if isinstance(value, SimpleNamespace):
        return tuple(vars(value).values()) if get_origin(hint) is tuple else build(hint, value)
    if isinstance(value, bytes) and hint in (str, PeerId):
        return value.hex() if hint is str else PeerId.parse(value)
    return value


#: Fields of the manual that have another name in some classes of the code.
CODE_NAMES = {"bytes": "octets", "octets": "size_bytes", "life": "writer_id"}


def code_name(name, hints):
    return name if name in hints else CODE_NAMES.get(name, name)


def build(kind, fields, without=(), **replaced):
    hints = get_type_hints(kind)
    named = {code_name(name, hints): value for name, value in vars(fields).items()}
    return kind(
        **{name: convert(hints[name], named[name]) for name in named.keys() - {*without, *replaced}}, **replaced
    )


def of(kind):
    return partial(build, kind)


def spread(encode):
    return lambda values: encode(*values)


def frame(make, encode, decode):
    return Binding(make, lambda value: [encode(value)], lambda frames: decode(frames[0]))


def command(id, make, encode, decode, sequence=2):
    return frame(make, lambda value: zre.pack_header(id, sequence) + encode(value), decode)


def bare(id):
    return command(id, lambda _: (id, 2), lambda _: b"", zre.unpack_header)


def extension(id, kind):
    return command(id, of(kind), encode_extension, partial(decode_extension, kind))


def hidden(message):
    return Binding(
        lambda f: f.kind.decode(),
        lambda kind: list(knocking.encode(message, kind)),
        lambda frames: frames[1][1:].decode(),
    )


def proof(kind, subject):
    """The fields that follow ``subject`` in a cluster with an authority."""
    before = encode_extension(subject)
    return frame(
        lambda fields: kind(subject, **vars(fields)),
        lambda value: value.encode().removeprefix(before),
        lambda data: kind.decode(before + data),
    )


def polling(id, kind):
    return command(id, of(kind), polls.CODEC.encode, lambda data: polls.decode(data[zre.HEADER_SIZE :]))


def carrier(id, make, encode, decode):
    """A command with content that the code splits or joins."""

    def encode_all(value):
        fields, *content = encode(value)
        return [zre.pack_header(id, 2) + fields, *content]

    return Binding(make, encode_all, lambda frames: decode(frames[0], frames[1:]))


def with_content(binding, start=1):
    """A message with the program's frames, unchanged, from the position ``start``."""

    def make(fields):
        others = dict(vars(fields))
        return others.pop("content"), binding.make(SimpleNamespace(**others))

    return Binding(
        make, lambda both: binding.encode(both[1]) + both[0], lambda frames: (frames[start:], binding.decode(frames))
    )


def cut(body, sizes):
    rest = iter(body)
    return [bytes(islice(rest, size)) for size in sizes]


def make_batch(f):
    frames = iter(f.content if f.flags & batch.APART else cut(f.content[0], f.lengths))
    shapes = [("", 1)] * f.count
    if f.flags & batch.MIXED:
        shapes = [(["", *f.groups][shape.group], shape.frames) for shape in f.table]
    parcels = [(group, tuple(islice(frames, count))) for group, count in shapes]
    return batch.Batch(f.stream, f.first, parcels)


def make_bundle(f):
    frames = iter(cut(f.body, f.sizes * f.frames * f.messages if f.flags & bundle.EQUAL else f.sizes))
    return f.group if f.flags & bundle.SHOUTED else "", [tuple(islice(frames, f.frames)) for _ in range(f.messages)]


def decode_bundle(first, content):
    found = bundle.decode_bundle(first, content)
    return found.group, list(found.contents())


def group_change(id):
    return command(
        id, of(zre.GroupChange), lambda one: zre.encode_group_change(one.group, one.status), zre.decode_group_change
    )


def vote(id):
    return command(id, of(zre.Vote), lambda one: zre.encode_vote(one.group, one.candidate), zre.decode_vote)


def circuit(kind):
    return command(
        circuits.CIRCUIT, of(kind), circuits.CODEC.encode, lambda data: circuits.CODEC.decode(data[zre.HEADER_SIZE :])
    )


def link(step):
    return frame(
        lambda f: direct.LinkMessage(step, f.attempt, messages=getattr(f, "count", 0)),
        direct.encode_link,
        direct.decode_link,
    )


def offer(step, kind, encode, decode):
    def make(f):
        name = {"name": f.name.decode()} if "name" in kind._fields else {}
        return direct.LinkMessage(step, f.attempt, build(kind, f, ["attempt"], **name))

    def change(function, message):
        return message._replace(offer=function(message.offer))

    return frame(
        make, lambda one: direct.encode_link(change(encode, one)), lambda data: change(decode, direct.decode_link(data))
    )


def make_direct(f):
    table = 8 * (f.frames - 1) if f.frames > 2 else 0
    sizes = [int.from_bytes(f.others[at : at + 8], "little") for at in range(0, table, 8)]
    return [f.first, *cut(f.others[table:], sizes or [f.size - f.length])]


def streamed(decode):
    """Pass the body, the length of the first frame, and the field ``frames`` to ``decode``."""
    return lambda data: decode(data[direct_stream.HEADER.size :], *direct_stream.HEADER.unpack_from(data)[1:])


def guest(kind):
    return Binding(of(kind), lambda message: list(guests.encode(message)), guests.decode)


def retained(make):
    return Binding(make, lambda message: list(topics.encode(message)), lambda frames: topics.decode(frames[1:]))


def shared_state(make_body):
    def encode(head, body):
        return [services.MARK + bytes([services.STATE]), state.encode_head(type(body), head), state.encode_body(body)]

    return Binding(
        lambda f: (build(state.Head, f.head), make_body(f)), spread(encode), lambda frames: state.decode(frames[1:])
    )


def known(f):
    return {one.life: one.time for one in f.known}


def make_changes(f):
    def items(section):
        return {one.key.decode(): state.Item(one.time, f.writers[one.writer].life, one.value) for one in section.items}

    writers = [build(state.Writer, writer) for writer in f.writers]
    return state.Changes(f.digest, writers, [(section.name, items(section)) for section in f.sections], f.flags)


def make_reach(f):
    return build(reach.Reach, f, ["flags"], asks=bool(f.flags & reach.ASKS), promises=bool(f.flags & reach.PROMISES))


def make_sealed(f):
    body = beacon.encode_beacon(beacon.Beacon(f.uuid, f.port, f.key))[4:]
    proven = sealed_beacon.encode_unsealed(body, f.milliseconds, [str(ip_address(one.ip)) for one in f.addresses])
    return sealed_beacon.Sealed(body, f.milliseconds, {one.ip for one in f.addresses}, proven, f.proof)


def make_listing(f):
    return build(gossip.Listing, f, buckets={n for n in range(256) if f.buckets[n // 8] & 1 << n % 8})


BINDINGS = {
    # formats.md
    "BEACON": frame(of(beacon.Beacon), beacon.encode_beacon, beacon.decode_beacon),
    "HELLO": command(zre.HELLO, of(zre.Hello), zre.encode_hello, zre.decode_hello, sequence=1),
    "WHISPER": with_content(bare(zre.WHISPER)),
    "SHOUT": with_content(command(zre.SHOUT, lambda f: f.group, zre.encode_shout, zre.decode_shout_group)),
    "JOIN": group_change(zre.JOIN),
    "LEAVE": group_change(zre.LEAVE),
    "PING": bare(zre.PING),
    "PING-OK": bare(zre.PING_OK),
    "ELECT": vote(zre.ELECT),
    "LEADER": vote(zre.LEADER),
    "GOODBYE": bare(zre.GOODBYE),
    "REQUEST": with_content(
        frame(
            lambda f: calls.Ask(
                f.id, f.milliseconds / 1000, f.service, getattr(f, "trace", {}), getattr(f, "flags", 0) == 1
            ),
            calls.encode_ask,
            calls.decode,
        )
    ),
    "REPLY": with_content(frame(of(calls.Answer), spread(calls.encode_answer), calls.decode)),
    "FAULT": frame(
        lambda f: calls.Fault(f.id, calls.Reason(f.reason), f.kind, f.text, getattr(f, "traceback", "")),
        calls.encode_fault,
        calls.decode,
    ),
    "CANCEL": frame(of(calls.Cancel), spread(calls.encode_cancel), calls.decode),
    "STREAM": frame(of(calls.Stream), spread(calls.encode_stream), calls.decode),
    "STREAM-CREDIT": frame(of(calls.Credit), calls.encode_credit, calls.decode),
    "STREAM-ITEM": with_content(frame(of(calls.Item), calls.encode_item, calls.decode)),
    "STREAM-END": frame(of(calls.End), calls.encode_end, calls.decode),
    # wire-membership.md
    "TWIN": extension(incarnations.TWIN, incarnations.Twin),
    "COLLISION": extension(incarnations.COLLISION, incarnations.Rival),
    "CHANGE": extension(state_sync.CHANGE, state_sync.Change),
    "CHECK": extension(state_sync.CHECK, state_sync.Check),
    "CONFIRM": extension(state_sync.CONFIRM, state_sync.Confirm),
    "ASK": bare(state_sync.ASK),
    "TELL": extension(state_sync.TELL, state_sync.Tell),
    "FOLLOW": extension(state_sync.FOLLOW, state_sync.Follow),
    "ENQUIRE": extension(indirect_probe.ENQUIRE, indirect_probe.Enquire),
    "SEEN": extension(indirect_probe.SEEN, indirect_probe.Seen),
    "ASK-PEERS": bare(introductions.ASK),
    "ROLL-CALL": extension(introductions.ROLL_CALL, introductions.RollCall),
    "ROLL": extension(introductions.ROLL, introductions.Roll),
    "INTRODUCE": extension(introductions.INTRODUCE, introductions.Introduce),
    "TERM": extension(terms.TERM, terms.GroupTerm),
    "TERM-SEEN": extension(terms.SEEN, terms.GroupTerm),
    "CLAIM": extension(leases.CLAIM, leases.Claim),
    "VOTE": extension(leases.VOTE, leases.Vote),
    "HELD": extension(leases.HELD, leases.Claim),
    "RELEASE": extension(leases.RELEASE, leases.Release),
    "VOTERS": extension(leases.VOTERS, leases.Voters),
    "MISSING": extension(leases.MISSING, leases.Missing),
    "POLL": polling(leases.POLLING, polls.Poll),
    "POLL-ANSWER": polling(leases.POLLING, polls.Answer),
    "POLL-OUTCOME": polling(leases.POLLING, polls.Outcome),
    "LEADER-POLL": polling(terms.POLLING, polls.Poll),
    # wire-delivery.md
    "NUMBERED": with_content(
        command(
            lossless.NUMBERED,
            lambda f: ((f.flags, f.kind, f.attempt, f.messages, f.stream, f.number), f.fields),
            lambda value: lossless.STAMP.pack(*value[0]) + value[1],
            lambda first: (
                lossless.STAMP.unpack_from(first, zre.HEADER_SIZE),
                first[zre.HEADER_SIZE + lossless.STAMP.size :],
            ),
        )
    ),
    "PROBE": extension(lossless.PROBE, lossless.Probe),
    "ACK": extension(lossless.ACK, lossless.Ack),
    "HOLD": extension(lossless.HOLD, lossless.Hold),
    "OFFER": extension(durable.OFFER, durable.Offer),
    "LETTERS": carrier(durable.LETTERS, make_batch, spread(batch.encode_batch), batch.decode_batch),
    "MIXED-LETTERS": carrier(durable.LETTERS, make_batch, spread(batch.encode_batch), batch.decode_batch),
    "HAVE": extension(durable.HAVE, durable.Have),
    "TALLY": command(
        delivery_reports.TALLY,
        lambda f: (f.link, f.sent, getattr(f, "numbered", 0)),
        spread(delivery_reports.encode_tally),
        delivery_reports.decode_tally,
    ),
    "TALLIED": command(
        delivery_reports.TALLIED,
        of(delivery_reports.Tallied),
        delivery_reports.encode_tallied,
        delivery_reports.decode_tallied,
    ),
    "BUNDLE": carrier(bundle.BUNDLE, make_bundle, spread(bundle.encode_bundle), decode_bundle),
    "SHOUTED-BUNDLE": carrier(bundle.BUNDLE, make_bundle, spread(bundle.encode_bundle), decode_bundle),
    "FIRST-CHUNK": carrier(chunk.CHUNK, partial(build, chunk.Chunk, offset=0), chunk.encode_chunk, chunk.decode_chunk),
    "CHUNK": carrier(chunk.CHUNK, of(chunk.Chunk), chunk.encode_chunk, chunk.decode_chunk),
    "CHUNKED": command(chunk.CHUNKED, of(chunk.Chunked), chunk.encode_chunked, chunk.decode_chunked),
    "WHOLE": with_content(
        command(chunk.WHOLE, lambda f: (f.transfer, f.previous, f.head), spread(chunk.encode_whole), chunk.decode_whole)
    ),
    "TOTAL": extension(gaps.TOTAL, gaps.Total)._replace(make=lambda f: build(gaps.Total, f.total)),
    "TOTAL-OK": extension(gaps.TOTAL_OK, gaps.TotalOk),
    "WANT": extension(newest.WANT, newest.Want),
    "STAMPED": with_content(extension(zre.WHISPER, newest.Stamp)),
    "LIVE-STAMPED": with_content(
        command(
            zre.WHISPER,
            lambda f: newest.LiveStamp(newest.Stamp(f.group, f.number, f.skipped, f.outdated_at), f.is_live),
            encode_extension,
            partial(decode_extension, newest.LiveStamp),
        )
    ),
    "NEWEST-NOTICE": extension(newest.NOTICE, newest.Notice),
    "GOT": extension(newest.GOT, newest.Got),
    # wire-services.md
    "GUESTS": with_content(guest(guests.Guests), 2),
    "GUEST": frame(of(guests.GuestState), guests.GUEST.encode, guests.GUEST.decode),
    "GUEST-GONE": guest(guests.Gone),
    "GUESTS-NOTED": guest(guests.Noted),
    "GUEST-REROUTED": guest(guests.Rerouted),
    "GUEST-WHISPER": with_content(guest(guests.RelayedWhisper), 2),
    "GUEST-SHOUT": with_content(guest(guests.RelayedShout), 2),
    "RETAINED-ASK": retained(lambda f: topics.Ask(f.pattern)),
    "RETAINED-VALUE": retained(lambda f: topics.Value(f.age, f.topic, tuple(f.content))),
    "RETAINED-CHECK": retained(lambda f: topics.Check(f.token, f.topic)),
    "RETAINED-LATEST": retained(lambda f: topics.Latest(f.token, f.topic, tuple(f.content))),
    "HIDDEN-QUESTION": hidden(knocking.QUESTION),
    "HIDDEN-REFUSAL": hidden(knocking.REFUSAL),
    "SITE": guest(guests.SiteNews),
    "STATE-CHECK": shared_state(lambda f: state.Check(f.digest, f.flags)),
    "STATE-HAVE": shared_state(lambda f: state.Have(known(f), f.flags)),
    "STATE-CHANGES": shared_state(make_changes),
    "STATE-LISTING": shared_state(lambda f: state.Listing(known(f), tuple(f.digests), f.flags)),
    "STATE-CLOSED": shared_state(lambda f: state.Closed()),
    "REACH": frame(make_reach, spread(reach.encode_reach), reach.decode_reach),
    "FENCE": Binding(
        lambda f: (f.service, fences.FenceMessage(f.kind, f.ticket, f.mark, f.name)),
        spread(lambda service, one: [services.MARK + bytes([service]), services.FENCE, fences.LAYOUT.encode(one)]),
        lambda frames: (frames[0][-1], fences.LAYOUT.decode(frames[2])),
    ),
    # wire-tree.md
    "BRANCH": Binding(
        lambda f: (f.service, f.name, tree.Branch(f.flags, f.wave, f.members)),
        spread(lambda service, *fields: [services.MARK + bytes([service]), BRANCH, tree.encode_branch(*fields)]),
        lambda frames: (frames[0][-1], *tree.decode_branch(frames[2:])),
    ),
    # wire-paired-connections.md
    "REDIRECT": frame(lambda f: f.claim.decode(), pairing.encode_redirect, pairing.decode_redirect),
    # wire-security.md
    "KEY-BEACON": frame(of(beacon.Beacon), beacon.encode_beacon, beacon.decode_beacon),
    "SEALED-BEACON": frame(make_sealed, lambda sealed: sealed.proven + sealed.proof, sealed_beacon.decode_sealed),
    "CREDENTIAL": frame(of(credential.Credential), credential.Credential.pack, credential.Credential.unpack),
    "CERTIFICATE": frame(
        lambda f: Certificate(encode_key(f.key), None, f.metadata),
        lambda certificate: base64.b64decode(credential.format_certificate(certificate)),
        lambda data: credential.parse_certificate(base64.b64encode(data).decode()),
    ),
    "LIST-NOTICE": extension(revocations.NOTICE, revocations.Notice),
    "BULLETIN": command(
        revocations.BULLETIN,
        lambda f: build(Revocations, f, keys=frozenset(map(encode_key, f.keys))),
        Revocations.pack,
        lambda data: Revocations.unpack(revocations.decode_bulletin(data)),
    ),
    "LIST-NOTED": extension(revocations.NOTED, revocations.Notice),
    "PAUSE": extension(key_rotation.PAUSE, key_rotation.Pause),
    "PAUSED": extension(key_rotation.PAUSED, key_rotation.Pause),
    "PARK": bare(key_rotation.PARK),
    "PARKED": bare(key_rotation.PARKED),
    # wire-roster.md
    "ENTRY": frame(of(roster.Member), roster.encode_member, roster.decode_member),
    "ENTRY-PROOF": proof(SignedEntry, roster.Member(PeerId.parse(bytes(16)), 1, 3)),
    "SHOUT-PROOF": proof(SignedCopy, relay.Relayed(bytes(24), 1, False, "", b"", b"", ())),
    "STATUS": command(
        roster.STATUS,
        lambda f: (f.flags, f.members, f.digest, f.root, f.depth, f.entries.split(b"\x0a")),
        lambda status: roster.pack_status(*status[:-1]) + roster.SEPARATOR.join(status[-1]),
        roster.decode_status,
    ),
    "REST": extension(roster.REST, roster.Resting),
    "RESTED": extension(roster.RESTED, roster.Resting),
    "OTHERS": extension(roster.OTHERS, introductions.Introduce),
    "RELAYED": extension(relay.RELAYED, relay.Relayed),
    "HEADS": extension(relay.HEADS, relay.Heads),
    "FETCH": extension(relay.FETCH, relay.Fetch),
    "BEGIN": extension(relay.BEGIN, relay.Begin),
    "AFTER": extension(relay.AFTER, relay.After),
    "REACHED": extension(relay.REACHED, relay.Position),
    # wire-gossip.md
    "GOSSIP-COMMAND": frame(lambda f: f.command, zgossip.encode_command, zgossip.read_command),
    "GOSSIP-PUBLISH": frame(
        of(zgossip.Publish), lambda one: zgossip.encode_publish(one.key, one.value), zgossip.decode_publish
    ),
    "WELCOME": frame(lambda f: (f.node, f.root), spread(gossip.encode_welcome), gossip.decode_welcome),
    "PULSE": frame(lambda f: f.root, partial(gossip.encode_root, gossip.PULSE), gossip.decode_root),
    "ECHO": frame(lambda f: f.root, partial(gossip.encode_root, gossip.ECHO), gossip.decode_root),
    "SUMMARY": frame(lambda f: tuple(f.sums), gossip.encode_summary, gossip.decode_summary),
    "LISTING": frame(make_listing, gossip.encode_listing, gossip.decode_listing),
    "WANT-KEYS": frame(lambda f: tuple(f.keys), gossip.encode_want, gossip.decode_want),
    "TUPLES": frame(
        lambda f: [build(gossip.Tuple, one, lease=one.lease / 1000, left=one.left / 1000) for one in f.tuples],
        gossip.encode_tuples,
        gossip.decode_tuples,
    ),
    "BEATS": frame(
        lambda f: [build(gossip.Beat, one, age=one.age / 1000) for one in f.beats],
        gossip.encode_beats,
        gossip.decode_beats,
    ),
    # links.md and shared-memory.md
    "LINK-OFFER": offer(direct.Step.OFFER, direct_offers.Offer, direct_offers.encode_offer, direct_offers.decode_offer),
    "SECURED-OFFER": offer(
        direct.Step.OFFER,
        direct_offers.SecuredOffer,
        direct_offers.encode_secured_offer,
        direct_offers.decode_secured_offer,
    ),
    "LINK-ACCEPT": offer(
        direct.Step.ACCEPT, direct_offers.Acceptance, direct_offers.encode_acceptance, direct_offers.decode_acceptance
    ),
    **{f"LINK-{step.name}": link(step) for step in direct.Step if step.name not in ("OFFER", "ACCEPT", "WAYS")},
    "LINK-WAYS": offer(direct.Step.WAYS, ways.Ways, ways.LAYOUT.encode, ways.LAYOUT.decode),
    "DIRECT-MESSAGE": frame(
        make_direct,
        lambda frames: direct_stream.encode(frames) + b"".join(frames[1:]),
        streamed(direct_stream.split_frames),
    ),
    "DIRECT-ACK": frame(
        lambda f: (f.received, 0, direct_stream.ACKNOWLEDGEMENT),
        spread(direct_stream.HEADER.pack),
        direct_stream.HEADER.unpack,
    ),
    "MEMORY-NOTICE": frame(
        lambda f: (direct_stream.MEMORY | f.kind, *f.numbers),
        spread(direct_stream.encode_notice),
        streamed(lambda body, _, kind: (kind, *direct_stream.decode_notice(body))),
    ),
    "SHARED-MESSAGE": frame(
        lambda f: (f.first, [(one.segment, one.slot, one.size) for one in f.others]),
        lambda message: direct_stream.encode_shared(*message, ask=0),
        streamed(lambda body, length, _: direct_stream.decode_shared(body, length)[:2]),
    ),
    # relays.md
    "CENSUS": circuit(circuits.Census),
    "KNOWN": circuit(circuits.Known),
    "SEEK": circuit(circuits.Seek),
    "WAYS": circuit(circuits.Ways),
    "CIRCUIT-OPEN": circuit(circuits.Open),
    "CIRCUIT-OPENED": circuit(circuits.Opened),
    "CIRCUIT-RENEW": circuit(circuits.Renew),
    "CIRCUIT-CLOSED": circuit(circuits.Closed),
    "ADDRESSES": circuit(circuits.Addresses),
    "CIRCUIT-OFFER": circuit(circuits.Offer),
    "ABSTAIN": circuit(circuits.Abstain),
    "CALL": frame(of(door.Call), door.encode_call, door.decode_call),
}

#: Where the code has the flags and values that stand below a layout.
CONSTANTS = {
    "FAULT": calls.Reason,
    "NUMBERED": lossless,
    "ACK": lossless,
    "HOLD": lossless,
    "LETTERS": batch,
    "OFFER": durable,
    "HAVE": durable,
    "BUNDLE": bundle,
    "CHUNKED": chunk,
    "GUESTS": guests,
    "GUEST-GONE": guests,
    "GUESTS-NOTED": guests,
    "STATE-CHECK": state.Flag,
    "REACH": reach,
    "BRANCH": tree,
    "ENTRY": roster.State,
    "STATUS": roster,
    "GOSSIP-COMMAND": zgossip,
    "TUPLES": gossip.State,
    "CALL": door.Purpose,
    "LINK-WAYS": ways,
}
