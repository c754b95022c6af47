"""Documents on simulated and real nodes."""

import asyncio
import sys
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

import zyre
from tests.lifecycle.programs import Program
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE

pycrdt = pytest.importorskip("pycrdt", reason="the extra documents is not installed")


def text(document):
    return str(document["text"])


def test_nodes_edit_one_text(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    one = alice.document("notes", initial="# Minutes\n")
    lan.run_for(2)
    two = bob.document("notes", initial="# Minutes\n")
    lan.run_for(2)
    assert text(one) == text(two) == "# Minutes\n"
    one["text"] += "Present: "
    lan.run_for(0.1)
    two["text"] += "Bob"
    del two["text"][:2]
    lan.run_for(0.1)
    assert text(one) == text(two) == "Minutes\nPresent: Bob"
    assert alice.document("notes") is one


@pytest.mark.parametrize(("first", "warnings"), [("# Minutes", 0), ("", 1), ("# Agenda", 2)])
def test_an_initial_text_that_is_added_to_another_beginning_is_told(lan, caplog, first, warnings):
    one = lan.node("alice").document("notes", initial=first)
    one["text"] += " of Monday"
    two = lan.node("bob").document("notes", initial="# Minutes")
    lan.node("carol").document("notes")
    lan.run_for(3)
    assert text(one) == text(two)
    assert text(one).count("# Minutes") == text(one).count(f"{first} of Monday") == 1
    assert caplog.text.count("'notes' without this node's initial text") == warnings


def test_functions_observe_a_text_that_the_program_does_not_keep(lan):
    """pycrdt forgot the functions together with the object that ``document["text"]`` had returned."""
    one, two = lan.node("alice").document("notes"), lan.node("bob").document("notes")
    seen = []
    two["text"].observe(lambda event: seen.append(text(two)))
    two.get("cells", type=pycrdt.Array).observe(lambda event: seen.append("cell"))
    lan.run_for(3)
    one["text"] += "hello"
    one.get("cells", type=pycrdt.Array).append(1)
    lan.run_for(1)
    assert seen == ["hello", "cell"]


@pytest.mark.parametrize("error", [ValueError, SystemExit])
def test_no_edit_is_lost_if_a_function_that_observes_fails(lan, error):
    """After SystemExit, the node got no more edits, and its own ones did not reach the others."""

    def fail(event):
        raise error

    lan.allow(ValueError, RuntimeError)
    one, two = lan.node("alice").document("notes"), lan.node("bob").document("notes")
    two["text"].observe(fail)
    two.observe(fail)
    lan.run_for(3)
    for letter in "abcdefghijklmnopqrst":
        one["text"] += letter
        lan.run_for(1)
    with pytest.raises(ExceptionGroup) as caught:
        two["text"] += "u"
    assert set(map(type, caught.value.exceptions)) == {ValueError if error is ValueError else RuntimeError}
    lan.run_for(1)
    assert text(one) == text(two) == "abcdefghijklmnopqrstu"


@pytest.mark.parametrize("closes", [False, True])
def test_a_program_meets_a_peer_and_edits_and_ends(lan, closes):
    notes = lan.node("alice").document("notes")

    def edit(node):
        node.recv()
        document = node.document("notes")
        document["text"] += "Present: Bob"
        (document.close if closes else node.stop)()
        assert not closes or node.document("notes") is not document

    lan.run_for(3)
    lan.spawn(edit, lan.node("bob"))
    lan.run_for(3)
    assert text(notes) == "Present: Bob"


def test_both_sides_of_a_partition_edit_and_nothing_is_there_twice(lan):
    """If each node inserts the initial cells of a notebook itself, all are there twice after a reconnect."""
    nodes = [lan.node(name) for name in ("alice", "bob", "carol")]
    lan.partition(nodes[:1], nodes[1:])
    documents = [node.document("notes", initial="one two three") for node in nodes]
    lan.run_for(20)
    del documents[0]["text"][0:4]
    documents[1]["text"] += " four"
    documents[2].get("cells", type=pycrdt.Array).append("cell")
    lan.run_for(1)
    lan.heal()
    lan.run_for(30)
    assert [text(document) for document in documents] == ["two three four"] * 3
    assert [document.get("cells", type=pycrdt.Array).to_py() for document in documents] == [["cell"]] * 3


def test_a_restarted_node_gets_the_document(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    one = alice.document("notes", initial="a")
    bob.document("notes", initial="a")
    lan.run_for(2)
    one["text"] += "b"
    lan.run_for(1)
    bob.stop()
    one["text"] += "c"
    again = lan.node("bob").document("notes", initial="a")
    lan.run_for(3)
    again["text"] += "d"
    lan.run_for(1)
    assert text(one) == text(again) == "abcd"


def test_the_last_edit_before_a_stop_is_sent(monkeypatch):
    monkeypatch.setattr("zyre.services.last_messages._MAX_DELAY_PER_SERVICE", PATIENCE)
    with meeting("alice", "bob") as (alice, bob):
        one, two = alice.document("notes"), bob.document("notes")
        one["text"] += "first"
        until(lambda: text(two) == "first", "the nodes know that both have the document")
        one["text"] += ", last"
        alice.stop(2 * PATIENCE)
        until(lambda: text(two) == "first, last", "the last edit has arrived")


def test_many_edits_are_sent_together():
    """One by one, thousands of edits took so long that a program had ended before the last ones were sent."""
    from zyre.documents.replica import DocReplica, new_document

    document, other, sent = new_document(), new_document(), []
    replica = DocReplica(document, sent.append)
    document.observe(lambda event: replica.note_change(event.update))
    for letter in "These people are present: Alice":
        document["text"] += letter
    del document["text"][:26]
    replica.take_edits()
    replica.take_edits()
    document["text"] += ", Bob"
    replica.take_edits()
    assert len(sent) == 2
    copy = DocReplica(other, sent.append)
    for update in sent[:]:
        copy.apply(update)
    assert text(other) == text(document) == "Alice, Bob"
    assert copy.digest() == replica.digest()


@pytest.mark.slow
def test_threads_and_tasks_edit_at_the_same_time():
    """In a plain pycrdt.Doc, a thread gets the transaction of another thread, and fails."""

    def write(text, letter):
        for _ in range(300):
            text += letter

    async def write_in_transactions(document):
        for _ in range(100):
            async with document.new_transaction():
                document["text"] += "c"
                document["text"] += "d"

    usual = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        with meeting("alice", "bob") as (alice, bob), ThreadPoolExecutor() as pool:
            one, two = alice.document("notes"), bob.document("notes")
            jobs = [pool.submit(write, one["text"], "a"), pool.submit(write, one["text"], "b")]
            jobs += [pool.submit(write, two["text"], "e"), pool.submit(asyncio.run, write_in_transactions(one))]
            for job in jobs:
                job.result(PATIENCE)
            until(lambda: text(one) == text(two) and len(text(one)) == 1100, "both have all letters")
            assert text(one).replace("e", "").count("cd") == 100, "no other thread edits within a transaction"
            with pytest.raises(TimeoutError), one.new_transaction():
                pool.submit(one.new_transaction(timeout=0.01).__enter__).result(PATIENCE)
    finally:
        sys.setswitchinterval(usual)


@pytest.mark.parametrize("observe", ["observe", "observe_subdocs"])
def test_a_new_observer_waits_for_the_transaction_of_another_thread(lan, observe):
    """Regression test: pycrdt panicked when a page opened a document during an edit."""
    document, events = lan.node("alice").document("notes"), []
    parts = document.get("parts", type=pycrdt.Map)
    with ThreadPoolExecutor() as pool:
        with document.transaction():
            subscription = pool.submit(getattr(document, observe), lambda event: events.append(observe))
            wait([subscription], timeout=0.05)
        subscription.result(PATIENCE)
    parts["appendix"] = pycrdt.Doc()
    assert events == [observe]


def test_wrong_arguments_are_named(lan):
    alice = lan.node("alice")
    with pytest.raises(zyre.InvalidName, match="document 5 must be a str"):
        alice.document(5)
    with pytest.raises(zyre.InvalidConfig, match="initial= is a text, not bytes"):
        alice.document("notes", b"a")
    with pytest.raises(zyre.InvalidConfig, match="store= is the path of a file, not an empty text"):
        alice.document("notes", store="")


def test_pycrdt_is_named_if_it_is_missing(lan, monkeypatch):
    monkeypatch.setitem(sys.modules, "pycrdt", None)
    for name in [name for name in sys.modules if name.startswith("zyre.documents")]:
        monkeypatch.delitem(sys.modules, name)
    with pytest.raises(zyre.InvalidConfig, match=r"node.document\(\) needs pycrdt; .*extra 'documents'"):
        lan.node("alice").document("notes")


@pytest.mark.lan
@pytest.mark.full
def test_a_program_ends_while_an_edit_arrives():
    """At exit, Python ends background threads. If one of them was in the code of pycrdt, the process aborted."""
    with Program(
        """
        import threading
        arrives = threading.Event()
        def observe(event):
            arrives.set()
            end = time.monotonic() + 1  # well below the time that the exit waits, also on a busy machine
            while time.monotonic() < end: time.sleep(0.001)
        n = node(); n.start(); met(n)
        n.document("notes")["text"].observe(observe)
        n.join("READY")
        arrives.wait()
        """
    ) as program:
        notes = program.node.document("notes")
        program.let_go()
        until(lambda: program.node.peers_in("READY"), "the program observes the document")
        notes["text"] += "Present: Alice"
        assert program.end() == 0, program.errors
