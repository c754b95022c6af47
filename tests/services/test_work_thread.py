"""Threads of services that rarely have something to do."""

import zyre
from tests.services.test_runner import Greeter
from tests.support.nodes import until
from zyre.core.timers import NEVER
from zyre.services.runner import Runner
from zyre.services.sending import send_outbox, send_to
from zyre.services.work_thread import WorkThread
from zyre.wire.services import MARK


def test_a_wake_up_before_the_end_of_the_thread_is_not_lost(monkeypatch):
    with zyre.Node("alice", interface="lo", port=0) as alice:
        host, calls = alice._host, []

        def advance():
            calls.append(host.unadjusted_time())
            return NEVER

        thread, new_parker = WorkThread(host, advance, host.unadjusted_time), host.new_parker

        def call_again():
            if len(calls) == 1:
                thread.wake()
            return new_parker()

        monkeypatch.setattr(host, "new_parker", call_again)
        thread.wake()
        until(lambda: len(calls) == 2 and not thread._exists, "the second call, and the end of the thread")
        thread.wake()
        until(lambda: len(calls) == 3, "a new thread")


def test_the_thread_works_when_its_timer_is_due_and_sends_the_messages(lan):
    alice, bob, sender, receiver = lan.node("alice"), lan.node("bob"), Greeter(), Greeter()
    Runner(bob._host, receiver)
    lan.run_for(3)
    now = alice._host.unadjusted_time
    due = [NEVER, now() + 1]

    def advance():
        sender.send(bob.uuid, b"%d" % len(due))
        send_outbox(alice._host, sender)
        return due.pop()

    thread = WorkThread(alice._host, advance, now)
    thread.wake()
    lan.run_for(0.9)
    assert receiver.heard == [(alice.uuid, b"2")]
    lan.run_for(0.2)
    assert receiver.heard[1:] == [(alice.uuid, b"1")]


def test_messages_to_peers_that_are_gone_are_no_losses_of_the_program(lan):
    """``zyre top`` showed losses of healthy nodes after another ``zyre top`` had been killed."""
    alice, bob = lan.node("alice"), lan.node("bob")
    lan.run_for(2)
    message = (MARK + b"\xfa", b"for a service")
    assert send_to(alice._host, bob.uuid, message)
    bob.stop()
    lan.run_for(2)
    assert send_to(alice._host, bob.uuid, message)
    assert alice.statistics().dropped == {}
