"""Lived time: only time that has certainly passed counts."""

import pytest

from zyre.services.storage.lived_time import LivedTime

DAY = 86400.0


class Computer:
    """A computer with a clock that is never set (``up``), and a date."""

    def __init__(self, folder):
        self.path = folder / "lived"
        self.up = 1000.0
        self.date = 1e9

    def run(self, seconds, most=DAY):
        """Start a program, let it run, and return the lived time at its start."""
        lived = LivedTime(self.path, lambda: self.up, lambda: self.date)
        lived.load(most)
        began = lived.now()
        self.up += seconds
        self.date += seconds
        assert lived.now() == pytest.approx(began + seconds)
        lived.save()
        return began


@pytest.fixture
def computer(tmp_path):
    return Computer(tmp_path)


def test_time_counts_while_a_program_runs_and_between_two_runs(computer):
    assert computer.run(100) == 0
    computer.up += 50
    computer.date += 50
    assert computer.run(100) == pytest.approx(150)


@pytest.mark.parametrize("jump", [40 * DAY, -4 * DAY, -1e9])
def test_a_wrong_date_does_not_count(computer, jump):
    computer.run(100)
    computer.date += jump
    assert computer.run(100) == pytest.approx(100)
    computer.date -= jump
    assert computer.run(100) == pytest.approx(200)


def test_a_file_from_another_computer_does_not_age(computer):
    computer.run(100)
    computer.up += 400 * DAY
    assert computer.run(1) == pytest.approx(100)


def test_a_restart_of_the_computer_counts_from_its_start(computer):
    computer.run(100)
    computer.up = 30.0
    computer.date += 3 * DAY
    assert computer.run(1) == pytest.approx(130)


def test_no_single_start_uses_up_the_whole_age(computer):
    computer.run(100)
    computer.up += 40 * DAY
    computer.date += 40 * DAY
    assert computer.run(1, most=DAY / 2) == pytest.approx(100 + DAY / 2)


def test_a_damaged_file_lets_time_begin_again(computer, caplog):
    computer.run(100)
    computer.path.write_bytes(b"\0" * 50)
    assert computer.run(1) == 0
    assert str(computer.path) in caplog.text
    assert (computer.path.parent / "lived.damaged").read_bytes() == b"\0" * 50


def test_other_files_can_only_prove_a_later_time(computer):
    lived = LivedTime(computer.path, lambda: computer.up, lambda: computer.date)
    lived.load(DAY)
    lived.at_least(500)
    lived.at_least(400)
    assert lived.now() == 500
