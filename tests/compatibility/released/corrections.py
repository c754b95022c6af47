"""The only programs and tests of a release that may fail with today's package, each with the wrong result that it
relied on. They still run, and an entry fails if its program passes or does not exist.

A key is a commit and a name: a test as pytest prints it, a page of the manual, or a line with a command.
"""

import pytest

#: Begins the reason of a test that fails only now and then, also with its own release. Such a test may pass.
RACE = "a race: "
_SILENT_DROP = "a full event queue dropped messages without a Gap"
_LARGE_GROUP = "it expects the error for a group above Limits.mesh, in which these calls work now"

CORRECTED = {
    **{
        ("8a5a45de", f"tests/services/test_large_groups.py::test_{name}"): _LARGE_GROUP
        for name in (
            "large_group_is_refused",
            "document_is_refused_in_a_large_cluster",
            "group_that_outgrows_the_limit_refuses_writes_and_resumes",
            "timeline_reaches_waiting_peers_when_the_cluster_shrinks",
        )
    },
    ("eb1b977c", "tests/examples/test_wishes.py::test_votes_from_both_sides_of_a_cut_count_once"): (
        "a folder was open to the whole network without a word. The example works, but this test allows no warning"
    ),
    ("8a5a45de", "tests/pages/door/test_fence.py::test_the_fence_follows_the_routes"): (
        "guests of a door reached the private address of the router on their way to the Internet"
    ),
    (
        "8a5a45de",
        "tests/pages/door/test_obstacles.py::test_the_host_is_told_of_its_home_network_and_the_manual_closes_it",
    ): "guests of a door reached the devices in the network of its uplink",
    ("8a5a45de", "tests/newest/test_real_nodes.py::test_a_full_queue_keeps_the_newest_frame"): _SILENT_DROP,
    ("8a5a45de", "tests/engine/test_node_host.py::TestSlowPeer::test_stopped_and_continued"): (
        "a paused reader lost 201 messages without a Gap"
    ),
    ("8a5a45de", "tests/core/overlay/test_losses.py::test_a_reliable_shout_that_a_paused_node_has_missed_is_a_gap"): (
        "a reliable shout skipped a member that was cut off, although the manual promised to keep it"
    ),
    (
        "8a5a45de",
        "tests/eventlog/test_nodes.py::test_readers_of_the_latest_records_begin_after_two_seconds_without_new_ones",
    ): "`at_hand()` gave no records of a log that had five",
    ("0dfd30be", "tests/examples/test_wishes.py::test_photos_reach_the_cloud_when_the_computer_at_home_wakes_up"): (
        "the inbox demanded a name that it does not need. This example types into that dialog, which 8a5a45de removed"
    ),
    (
        "8a5a45de",
        "tests/lan/doctor/test_doctor.py::test_a_firewall"
        "[here-iifname eth0 tcp flags & (syn | ack) == syn drop-peer-silent]",
    ): f"{RACE}it expects an error for two nodes that meet by connecting back, unless the examination ends before that",
    (
        "8a5a45de",
        "tests/engine/doctor/test_extra_check.py::test_the_cost_and_the_command_are_named"
        "[correct horse battery staple-warning]",
    ): ("`zyre doctor` ended with 1 for a secured node that works without the extra; 0dfd30be ended with 0"),
    ("8a5a45de", "tests/web/stores/test_any_text.py::test_stores_inherit_no_keys_and_programs_get_valid_text"): (
        "the `data` of a state was no plain object, which broke pages of 0dfd30be"
    ),
    (
        "8a5a45de",
        "tests/web/stores/test_people.py::test_fields_of_two_tabs_merge_through_cuts_a_sleep_a_reload_and_the_limit",
    ): "the fields of `room.show()` outlived their page, which broke pages of 0dfd30be",
    (
        "8a5a45de",
        "tests/web/stores/test_unsent_writes.py::test_snapshots_of_a_large_map_stay_as_they_were_and_inherit_no_key",
    ): "the `data` of a large map was no plain object, which broke pages of 0dfd30be",
}

#: The wording of messages is not promised. Pages of b47053c show these parts in their output, which is compared.
REWORDED = {
    "the socket that has it": "the socket that uses it",
    "keep no turns": "have no fixed order",
    "a req start over": "a req send again",
    "What a socket can say no with": "The exceptions of sockets",
    "the caller can do about it": "the caller can do about them",
    "transport 'epgm' is not one that can be checked": "guards cannot check the transport 'epgm'",
    "how often to ping; 0 for never": "interval between pings; 0 for no pings",
    "linger is a number": "linger must be a number",
    "is for req sockets": "is only for req sockets",
}


def case(commit, name, *values):
    """The parameters of a test that runs a part of a release's manual."""
    reason = CORRECTED.get((commit, name))
    marks = [pytest.mark.xfail(reason=reason, strict=True)] if reason else []
    return pytest.param(*values, id=f"{commit} {name}", marks=marks)
