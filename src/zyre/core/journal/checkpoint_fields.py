"""Field names of immutable classes in version 0.1, in the order in which its checkpoints store the values.

Later checkpoints contain the field names themselves. This table describes existing files and must never change.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

__all__ = ["FIRST_FIELDS"]

_FIELDS: Final = """
config.ClusterConfig: port name
config.GossipConfig: lease beat remember remember_lasting ping silence patience retry probe damping tuples remembered
    value neighbours unread plain
config.Limits: peers groups headers header_value hello link_messages link_bytes inbox_messages mailbox_messages
    mailbox_bytes mailbox_patience mailbox_reserve backlog beacons beacon_datagrams refusals handshakes beacon_age
    strangers kept_messages kept_bytes window_messages window_bytes chunk_bytes chunk_window unfinished_bytes
    durable_messages durable_bytes batch batch_octets service_threads service_requests service_requests_of_peer
    service_bytes
config.NodeConfig: timing limits endpoint peer_port advertise mode group_modes scope when_full
config.Timing: ask evasive silent expired unreachable verify prove prove_next beacon ping handshake redial alone
    farewell news confirm send_patience tally request resend keep ttl disk_retry
core.dialect.Dialect: proven wrapped odd_source
core.discovery.Farewell: peer key
core.discovery.Found: peer endpoint odd_source
core.discovery.OwnEcho:
core.discovery.Unwelcome: peer code
core.disk.Writing: serial peer stream number is_mark
core.effects.AskRoom: link
core.effects.Broadcast: payload
core.effects.CloseLink: link flush
core.effects.Discard: serial peer below numbers
core.effects.Hasten: link
core.effects.HelloFrom: identity address groups refused rekeyed
core.effects.Keep: serial peer stream number group content left
core.effects.KeptLetter: peer number group content left
core.effects.KeysChanged: public_key certificate
core.effects.KeysComing:
core.effects.LinkAnswered: link
core.effects.LinkBlocked: link frames
core.effects.LinkFailed: link
core.effects.LinkLost: identity
core.effects.LinkRefused: link
core.effects.LinkWritable: link
core.effects.ListProven: version octets
core.effects.ListenAnew:
core.effects.LocalityChanged: locality
core.effects.Mark: serial peer stream number
core.effects.NameResolved: host addresses
core.effects.NotPersisted: serial reason
core.effects.OpenLink: link endpoint
core.effects.PeerJudged: peer refused groups
core.effects.PeerRefused: code address times
core.effects.Persisted: serial
core.effects.Pressure: high asleep
core.effects.Probe: link endpoint
core.effects.Restored: letters streams taken
core.effects.Send: link frames
core.effects.Taken: peer stream number
core.election.Ballot: messages elected
core.elections.Patience: group election
core.elections.Repetition: group election
core.leases.LockFreed: group lock
core.leases.LockTaken: group lock token
core.leases._Due: claim attempt
core.leases._Over: group leadership
core.letters.Letter: group content octets until ticket
core.letters.Run: after first parcels
core.locality.Interface: name address prefix broadcast
core.locality.Locality: bound interfaces advertise restricted unplugged scope
core.membership.Leaving: record
core.membership.Standing: members own
core.outflow.Kept: group content end ticket
core.outqueue.Series: message_id fields contents messages octets
core.outqueue.Waiting: message_id fields content messages octets
core.part.Arrival: group peer
core.part.Departure: group peer
core.presence.Silence: entered ping look_again_at beyond
core.profile.NodeProfile: identity name headers groups cluster config extensions public_key certificate incarnation
    proven
core.renewal.Overdue: peer token
core.renewal.Unheard: number
core.rounds.Tick: number
core.second_choice._Held: peer
core.terms._Ask: group reign
core.twins.Contact: record
core.verification.Recheck: record
core.witnesses.Enquiry: asker about
endpoint.Endpoint: transport host port key text is_tcp is_ipv6
events.Collision: peer name address rival_name rival_address lost
events.DurableShout: peer name group content stream number
events.DurableWhisper: peer name content stream number
events.Enter: peer name address headers groups
events.Evasive: peer name
events.Exit: peer name reason
events.Gap: peer name missed
events.Join: peer name group
events.Leader: peer name group term token
events.Leaderless: peer name group term
events.Leave: peer name group
events.NetworkChanged: peer name appeared vanished
events.Refused: peer name code address
events.ReliableShout: peer name group content number
events.ReliableWhisper: peer name content number
events.Returned: peer name
events.Shout: peer name group content
events.Silent: peer name
events.Updated: peer name changed removed
events.Whisper: peer name content
fates.Fates: offered delivered expired refused lost unknown in_flight
roster.Leadership: peer name term token
roster.Peer: uuid name address headers groups found_by extensions
"""

FIRST_FIELDS: Final[Mapping[str, tuple[str, ...]]] = {
    f"zyre.{name}": tuple(names.split())
    for name, names in (line.split(":") for line in _FIELDS.replace("\n    ", " ").split("\n") if line)
}
