"""The names and summaries of all subcommands of ``zyre``.

With this table, ``--help``, shell completion and "Did you mean" suggestions work without importing the subcommands.
"""

from __future__ import annotations

from typing import Final, NamedTuple

__all__ = ["COMMANDS", "HEADINGS", "READY_PAGES", "Subcommand"]


class Subcommand(NamedTuple):
    """The module and attribute of a subcommand, and a summary that fits into a terminal of 80 columns."""

    module: str
    attribute: str
    summary: str


HEADINGS: Final = {
    "Start here": {
        "demo": Subcommand("zyre.cli.start.demo", "demo", "Watch four nodes meet and talk. Needs no network."),
        "web": Subcommand(
            "zyre.cli.start.web.command", "web", "Serve pages to phones: votes, photos, films, or your own."
        ),
        "npm": Subcommand("zyre.cli.start.npm", "npm", "Write the JavaScript package, for Vite, React and Node.js."),
        "peers": Subcommand("zyre.cli.start.peers", "peers", "List the nodes on the network."),
        "doctor": Subcommand(
            "zyre.cli.start.doctor", "doctor", "Find out why nodes do not see each other, and how to fix it."
        ),
    },
    "Messages": {
        "topics": Subcommand(
            "zyre.cli.messages.topics", "topics", "Watch topics with their senders, subscribers and rates."
        ),
        "call": Subcommand("zyre.cli.messages.call", "call", "List the functions of all nodes, or call one."),
        "listen": Subcommand(
            "zyre.cli.messages.listen", "listen", "Print nodes that enter and leave, and messages to groups."
        ),
        "shout": Subcommand("zyre.cli.messages.shout", "shout", "Send a message to a group."),
        "whisper": Subcommand("zyre.cli.messages.whisper", "whisper", "Send a message to one node."),
        "on": Subcommand("zyre.cli.messages.on", "on", "Run a program whenever an event occurs."),
        "bridge": Subcommand(
            "zyre.cli.messages.bridge", "bridge", "Connect groups with another network, MQTT or NATS."
        ),
        "devices": Subcommand("zyre.cli.messages.devices", "devices", "Let microcontrollers join the cluster."),
        "sockets": Subcommand("zyre.cli.messages.sockets", "sockets", "Use plain ZeroMQ sockets from the shell."),
    },
    "Files": {
        "send": Subcommand("zyre.cli.files.send", "send", "Send files and folders to a node or a group."),
        "receive": Subcommand("zyre.cli.files.receive", "receive", "Receive files from other nodes."),
        "share": Subcommand("zyre.cli.files.share", "share", "Keep a folder the same on all nodes that share it."),
        "trash": Subcommand("zyre.cli.files.trash", "trash", "Bring back files that others have deleted or replaced."),
        "localsend": Subcommand(
            "zyre.cli.files.localsend", "localsend", "Exchange files with the app LocalSend on phones."
        ),
        "filemq": Subcommand(
            "zyre.cli.files.filemq", "filemq", "Publish a folder to, or copy one from, any FILEMQ program."
        ),
    },
    "Shared data and work": {
        "state": Subcommand(
            "zyre.cli.data_and_work.state", "state", "Read, change and watch the shared state of a group."
        ),
        "log": Subcommand(
            "zyre.cli.data_and_work.log", "log", "Append records to the event log of a group, or read them."
        ),
        "clock": Subcommand(
            "zyre.cli.data_and_work.clock", "clock", "Show the time that all nodes share, and how exact it is."
        ),
        "jobs": Subcommand(
            "zyre.cli.data_and_work.jobs", "jobs", "Give jobs to the workers of a group, or work on them."
        ),
        "dask": Subcommand(
            "zyre.cli.data_and_work.dask", "dask", "Add this machine to the Dask cluster of this network."
        ),
    },
    "Watch and test": {
        "top": Subcommand(
            "zyre.cli.watch_and_test.top", "top", "Watch nodes, groups, rates and losses in a live table."
        ),
        "logs": Subcommand(
            "zyre.cli.watch_and_test.logs", "logs", "Show what the programs of all nodes log, in one view."
        ),
        "metrics": Subcommand(
            "zyre.cli.watch_and_test.metrics", "metrics", "Serve the metrics of this computer's nodes to Prometheus."
        ),
        "record": Subcommand("zyre.cli.watch_and_test.record", "record", "Record messages and presence in a file."),
        "play": Subcommand("zyre.cli.watch_and_test.play", "play", "Send the messages of a recording again."),
        "collect": Subcommand(
            "zyre.cli.watch_and_test.collect", "collect", "Save what all nodes saw in the last minute in one file."
        ),
        "ping": Subcommand(
            "zyre.cli.watch_and_test.ping", "ping", "Greet all nodes and log all events, like libzyre's zpinger."
        ),
        "dir": Subcommand(
            "zyre.cli.watch_and_test.dir", "keep_directory", "Keep a directory with one JSON file for each node online."
        ),
        "replay": Subcommand(
            "zyre.cli.watch_and_test.replay", "replay", "Replay the journal of a node, and print its events."
        ),
        "conform": Subcommand(
            "zyre.cli.watch_and_test.conform", "conform", "Check a running node for conformance with the protocol."
        ),
        "sim": Subcommand(
            "zyre.cli.watch_and_test.sim", "sim", "Simulate the network of a scenario file in virtual time."
        ),
    },
    "Security and network": {
        "pair": Subcommand(
            "zyre.cli.security_and_network.pair", "pair", "Let two computers use each other's data and functions."
        ),
        "private": Subcommand(
            "zyre.cli.security_and_network.private", "private", "Keep messages, too, between paired computers."
        ),
        "keys": Subcommand(
            "zyre.cli.security_and_network.keys", "keys", "Create and show secrets and certificates, for encryption."
        ),
        "invite": Subcommand(
            "zyre.cli.security_and_network.invite_and_enroll",
            "invite",
            "Add a machine to a secured cluster: print a code for it.",
        ),
        "enroll": Subcommand(
            "zyre.cli.security_and_network.invite_and_enroll",
            "enroll",
            "Make this machine a member, with the code of 'zyre invite'.",
        ),
        "ports": Subcommand("zyre.cli.security_and_network.ports", "ports", "Show which ports a firewall must open."),
        "gossip": Subcommand(
            "zyre.cli.security_and_network.gossip", "gossip", "Run a gossip hub, or publish and print tuples."
        ),
    },
}
COMMANDS: Final = {name: command for commands in HEADINGS.values() for name, command in commands.items()}

#: The ready pages of ``zyre web``, in the order of the home page.
READY_PAGES: Final = (
    *("photos", "films", "music", "game", "vote", "chat", "notes"),
    *("talk", "camera", "review", "inbox", "door", "map"),
)
