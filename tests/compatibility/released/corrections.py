"""The only tests of a release that do not run as they were, each with the wrong result that it relied on.

An entry puts the corrected result into the copy that runs, so the rest of the test still has to pass.
"""

from typing import NamedTuple


class Correction(NamedTuple):
    commit: str
    test: str
    reason: str
    #: Texts that occur once in the file, and their replacements.
    edits: dict
    #: The example that the test runs, if the texts are there.
    example: str = ""

    @property
    def file(self):
        return self.example or self.test.partition("::")[0]


_FIRST_SHOUT = "the first shout of a node missed a member that had started in the same instant, or before"
_NEW_NAMES = "it lists all names of the interface, which has got further ones for topics and functions"
_SKIP_BUTTON = "the votes on the button for skipping read like a place in the queue"
_SINGLE_FILM = "the poster of a single film, or of a single season, opened a folder"
_LARGE_GROUP = "it expects the error for a group above Limits.mesh, in which these calls work now"

#: The reason and the edits for tests that 0.4 and 1.0 both have.
_READY_PAGES = {
    "tests/pages/music/test_queue.py::test_tags_names_play_next_and_a_tv_that_has_no_vote": (
        _SKIP_BUTTON,
        {'"Skip: 1 of 2"': '"1 of 2 votes"'},
    ),
    "tests/pages/test_music.py::test_a_majority_skips_and_phones_play_in_step": (
        _SKIP_BUTTON,
        {'"Skip: 0 of 2"': '"0 of 2 votes"', '"Skip: 1 of 2"': '"1 of 2 votes"'},
    ),
    "tests/pages/talk/test_talk.py::test_the_room_takes_part_in_a_talk": (
        "a word cloud showed all words in lower case, and the button for a question was labelled only by a symbol",
        {
            "=== 'great'": "=== 'Great'",
            '"great", "1"]': '"Great", "1"]',
            'says("great")': 'says("Great")',
            r'tap("\u25b2 0")': 'tap("I want to know this, too: 0")',
            r'says("\u25b2 1")': """until("document.querySelector('.like').innerText === '1'")""",
        },
    ),
    "tests/pages/films/test_keeping.py::test_a_film_of_several_pieces_with_its_index_at_the_end_plays": (
        "WebKitGTK got a kept film as a blob, which it often fails to play",
        {"{VIDEO}.src.startsWith('blob:')": "/^(blob|data):/.test({VIDEO}.src)"},
    ),
    "tests/pages/test_films.py::test_a_tablet_plays_jumps_and_remembers_the_place": (
        _SINGLE_FILM,
        {"'.folder img'": "'.tile img'", '    tablet.tap("Pippi")\n': ""},
    ),
}

CORRECTIONS = [
    *(
        Correction(
            commit,
            "tests/values/test_errors.py::test_every_error_has_an_example_here",
            _NEW_NAMES,
            {"- {ZyreError, *BASES} ==": "- {ZyreError, *BASES, errors.NoSuchFunction, errors.InvalidArguments} =="},
        )
        for commit in ("8a5a45de", "480f5721")
    ),
    *(
        Correction(
            commit,
            "tests/web/connection/test_unsent_messages.py::test_every_promise_ends_with_the_room",
            _NEW_NAMES,
            {'IMMEDIATE |= {"newId"}': 'IMMEDIATE |= {"newId", "publish", "remote"}'},
        )
        for commit in ("8a5a45de", "480f5721")
    ),
    Correction(
        "8a5a45de",
        "tests/services/test_large_groups.py::test_large_group_is_refused",
        _LARGE_GROUP,
        {
            "for name, call in calls.items():": "for name, call in list(calls.items())[5:]:",
            'for call in (lambda: group.contest(size=31), group.lock("door").acquire, '
            'lambda: group.barrier("go", 31)):': (
                "for call in list(calls.values())[:5]: call()\n    for call in [lambda: group.barrier('go', 31)]:"
            ),
        },
    ),
    Correction(
        "8a5a45de",
        "tests/services/test_large_groups.py::test_document_is_refused_in_a_large_cluster",
        _LARGE_GROUP,
        {
            'with pytest.raises(zyre.UsageError, match="the cluster has 24 other nodes"):\n'
            '        cluster(lan, 25)[0].document("notes")': (
                'assert str(cluster(lan, 25)[0].document("notes")["text"]) == ""'
            )
        },
    ),
    Correction(
        "8a5a45de",
        "tests/services/test_large_groups.py::test_group_that_outgrows_the_limit_refuses_writes_and_resumes",
        _LARGE_GROUP,
        {
            "for message in caplog.messages) == len(nodes)": "for message in caplog.messages) == 0",
            """with pytest.raises(zyre.UsageError, match="'ALL' has 49 other nodes"):\n            write()""": (
                "write()"
            ),
            '"1 records"': '"2 records"',
        },
    ),
    Correction(
        "8a5a45de",
        "tests/services/test_large_groups.py::test_timeline_reaches_waiting_peers_when_the_cluster_shrinks",
        _LARGE_GROUP,
        {'with pytest.raises(zyre.UsageError, match="the cluster has 27 other nodes"):\n        ': ""},
    ),
    Correction(
        "eb1b977c",
        "tests/examples/test_wishes.py::test_votes_from_both_sides_of_a_cut_count_once",
        "a folder was open to the whole network without a word. The example works, but this test allows no warning",
        {
            'assert done.stderr == ""': (
                'assert {"is open: any computer" in line for line in done.stderr.splitlines()} == '
                '({True} if name == "vote" else set()), done.stderr'
            )
        },
    ),
    Correction(
        "eb1b977c",
        "tests/examples/test_wishes.py::test_only_viewers_see_the_room_and_what_they_see_is_live",
        "nodes with one name were not told so, although a whisper to that name fails",
        {"in done.stderr.splitlines()}": 'in done.stderr.splitlines() if "also named" not in line}'},
    ),
    Correction(
        "8a5a45de",
        "tests/pages/door/test_fence.py::test_the_fence_follows_the_routes",
        "guests of a door reached the private address of the router on their way to the Internet",
        {'table 7", False, True)': 'table 7", False, False)'},
    ),
    Correction(
        "8a5a45de",
        "tests/pages/door/test_obstacles.py::test_the_host_is_told_of_its_home_network_and_the_manual_closes_it",
        "guests of a door reached the devices in the network of its uplink",
        {
            '    assert door.record("reachable")["networks"] == ["192.168.1.0/24"]\n': "",
            'assert phone.passes(server="192.168.1.50")': 'assert not phone.passes(server="192.168.1.50")',
        },
    ),
    Correction(
        "8a5a45de",
        "tests/newest/test_real_nodes.py::test_a_full_queue_keeps_the_newest_frame",
        "a full event queue dropped messages without a Gap",
        {
            "assert frame(4) in contents(reader)": (
                "assert frame(4) in [event.content[0] for event in drain(reader) if not isinstance(event, zyre.Gap)]"
            )
        },
    ),
    Correction(
        "8a5a45de",
        "tests/engine/test_node_host.py::TestSlowPeer::test_stopped_and_continued",
        "a paused reader lost 201 messages without a Gap",
        {'frozen.never("GAP", within=0)': 'frozen.wait_for("GAP")'},
    ),
    Correction(
        "8a5a45de",
        "tests/core/overlay/test_losses.py::test_a_reliable_shout_that_a_paused_node_has_missed_is_a_gap",
        "a reliable shout skipped a member that was cut off, although the manual promised to keep it",
        {
            "assert missed(*lan.sims([receiver, sender])) == 1": (
                "pair = lan.sims([receiver, sender]); assert (missed(*pair), texts(*pair)) == (0, [b'missed'])"
            )
        },
    ),
    Correction(
        "8a5a45de",
        "tests/eventlog/test_nodes.py::test_readers_of_the_latest_records_begin_after_two_seconds_without_new_ones",
        "`at_hand()` gave no records of a log that had five",
        {'order="time"))) == (False, [])': 'order="time"))) == (False, list("01234"))'},
    ),
    Correction(
        "0dfd30be",
        "tests/examples/test_wishes.py::test_photos_reach_the_cloud_when_the_computer_at_home_wakes_up",
        "the inbox demanded a name that it does not need. This example types into that dialog, which 8a5a45de removed",
        {
            'demo.open(inbox.url, name="Mia")': 'demo.open(inbox.url); phone.says("No photo yet")',
            '"Mia" / first': '"Phone" / first',
            "On the computer: {PHOTOS} files": "{PHOTOS + 1} photos on the computer",
            'before = len(digests(home / "Mia"))': 'before = len(digests(home / "Phone"))',
            '"Mia")) > PHOTOS': '"Phone")) > PHOTOS',
            'album(cloud / "Mia")': 'album(cloud / "Phone")',
            'digests(cloud / "Mia")': 'digests(cloud / "Phone")',
        },
        example="examples/wishes/home.py",
    ),
    Correction(
        "8a5a45de",
        "tests/lan/doctor/test_doctor.py::test_a_firewall",
        "it expects an error for two nodes that meet by connecting back, and fails now and then with its own release",
        {'== syn drop", "peer-silent")': '== syn drop", None)', "ward.check({code})": "ward.check({code} - {None})"},
    ),
    Correction(
        "8a5a45de",
        "tests/engine/doctor/test_extra_check.py::test_the_cost_and_the_command_are_named",
        "`zyre doctor` ended with 1 for a secured node that works without the extra; 0dfd30be ended with 0",
        {'staple", "warning")': 'staple", "note")'},
    ),
    Correction(
        "8a5a45de",
        "tests/web/stores/test_any_text.py::test_stores_inherit_no_keys_and_programs_get_valid_text",
        "the `data` of a state was no plain object, which broke pages of 0dfd30be",
        {"one[t] || t in one": "Object.hasOwn(one, t)"},
    ),
    Correction(
        "8a5a45de",
        "tests/web/stores/test_people.py::test_fields_of_two_tabs_merge_through_cuts_a_sleep_a_reload_and_the_limit",
        "the fields of `room.show()` outlived their page, which broke pages of 0dfd30be",
        {
            'assert second.run("room.show({ x: 5 }), room.me.team") == "blue"': 'second.run("room.show({ x: 5 })")',
            'team="blue", x=5, y=4)': "x=5)",
        },
    ),
    Correction(
        "8a5a45de",
        "tests/web/stores/test_unsent_writes.py::test_snapshots_of_a_large_map_stay_as_they_were_and_inherit_no_key",
        "the `data` of a large map was no plain object, which broke pages of 0dfd30be",
        {"!all[3].constructor": "all[3].constructor === Object"},
    ),
    *(
        Correction(
            commit,
            "tests/test_node.py::test_a_program_is_told_that_its_messages_had_no_receiver",
            _FIRST_SHOUT,
            {
                'early.shout("CHAT", "hello") == patient.shout("CHAT", "hello") == 0': (
                    'early.shout("CHTA", "hello") == patient.shout("CHTA", "hello") == 0'
                ),
                "node.group('CHAT').wait_for(1, timeout=10) waits": "node.group('CHTA').wait_for(1, timeout=10) waits",
            },
        )
        for commit in ("8a5a45de", "480f5721")
    ),
    *(
        Correction(
            commit,
            "tests/requests/test_requests.py::TestGroups::test_no_quorum",
            "a node that had just started gave up on a quorum without waiting for further members",
            {"began, got = lan.now, list[Reply]()": "lan.run_for(1)\n        began, got = lan.now, list[Reply]()"},
        )
        for commit in ("8a5a45de", "480f5721")
    ),
    Correction(
        "480f5721",
        "tests/shortest/test_early_shouts.py::test_a_warning_comes_unless_a_later_message_has_receivers",
        _FIRST_SHOUT,
        {
            '    lan.node("member", groups=["CREW"])\n': "",
            "    if is_repeated:": '    lan.node("member", groups=["CREW"])\n    lan.run_for(3)\n    if is_repeated:',
        },
    ),
    Correction(
        "480f5721",
        "tests/newest/test_live.py::test_a_late_joiner_gets_the_last_shout_if_it_is_kept",
        _FIRST_SHOUT,
        {
            '    reader = lan.node("reader", groups=["map"], extensions=extensions)': (
                '    lan.run_for(1)\n    reader = lan.node("reader", groups=["map"], extensions=extensions)'
            )
        },
    ),
    *(
        Correction(commit, test, reason, edits)
        for commit in ("8a5a45de", "480f5721")
        for test, (reason, edits) in _READY_PAGES.items()
    ),
    *(
        Correction(
            commit,
            "tests/devices/test_specification.py::test_each_type_of_record_is_specified",
            "it looks for all records of today's protocol in the manual of its release, which lacks a new one",
            {"not in first_cells} == set()": "not in first_cells} == {'subscribe'}"},
        )
        for commit in ("8a5a45de", "480f5721")
    ),
    Correction(
        "480f5721",
        "tests/pages/door/test_languages.py::test_a_refusal_is_translated",
        "it finds a button by a German text that was too clumsy for a button",
        {
            'tap("Setz mich auf die Liste")': 'tap("In die Liste eintragen")',
            'says("Setz mich auf die Liste")': 'says("In die Liste eintragen")',
        },
    ),
    Correction(
        "480f5721",
        "tests/pages/films/test_keeping.py::test_in_the_car_a_child_first_sees_the_series_with_their_posters",
        f"{_SINGLE_FILM}, and tiles had different shapes",
        {
            "querySelectorAll('.folder img')": "querySelectorAll('.tile img')",
            "height > 1.4 * width)(document.querySelector('.upright img'))": (
                "height && width)(document.querySelector('.tile img'))"
            ),
            'in ("Otter", "Season 1", "S1 E1"):': 'in ["Otter"]:',
        },
    ),
    Correction(
        "480f5721",
        "tests/pages/languages/test_media.py::test_films",
        _SINGLE_FILM,
        {
            '_153012.mp4").touch()': '_153012.mp4").touch(); (tmp_path / "VID_20260713_153012.mp4").touch()',
            '"#remove-all"), (".tile"': '"#remove-all"), (".folder", "#up"), (".tile"',
        },
    ),
]

#: Private names that the fixtures of released tests use, with today's names, for each file.
RENAMED = {
    "tests/bridge/test_trunk.py": {"_DISCOVERY": "_DISCOVERY_DELAY"},
    "tests/damage/sqlite_formats.py": {"Book": "JobStore"},
    "tests/devices/test_host.py": {"_HANDOVER_TIME": "_HANDOVER_TIMEOUT", "_MEETING": "_DISCOVERY_DELAY"},
    "tests/doctor/test_service.py": {"_CONTACT": "_CONTACT_TIMEOUT", "_RESULT": "_RESULT_TIMEOUT"},
    "tests/web/stores/test_page_stores.py": {"_SETTLING": "_SETTLING_DELAY"},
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
