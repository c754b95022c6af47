"""Levels of loggers that viewers lower: only viewers get the additional lines, and the program keeps its own levels."""

import logging
import logging.config

import pytest

from zyre.errors import InvalidConfig
from zyre.logs.levels import LevelChanges, level_number


class Kept(logging.Handler):
    """One of the program's own handlers."""

    def __init__(self):
        super().__init__()
        self.texts = []

    def emit(self, record):
        self.texts.append(record.getMessage())


@pytest.fixture
def changes():
    """Changes of the levels in this process, which are undone at the end."""
    logging.root.setLevel(logging.WARNING)
    changes = LevelChanges()
    yield changes
    changes.want(changes, {})
    changes.apply()


def want(changes, **levels):
    changes.want(changes, {name.replace("_", ""): level for name, level in levels.items()})
    changes.apply()


def test_the_program_s_own_handlers_get_no_additional_line(changes):
    own = Kept()
    logging.root.addHandler(own)
    quiet, new = logging.getLogger("levels.quiet"), logging.getLogger("levels.new")
    quiet.setLevel(logging.ERROR)
    want(changes, _=logging.DEBUG)
    assert (quiet.level, new.level) == (logging.DEBUG, logging.NOTSET)
    assert not logging.lastResort.filter(new.makeRecord(new.name, logging.INFO, "", 0, "", (), None))
    assert logging.getLogger("levels.later").isEnabledFor(logging.DEBUG)
    for logger in (quiet, new, logging.getLogger("levels.later")):
        for level in (logging.DEBUG, logging.WARNING, logging.ERROR):
            logger.log(level, "%s %d", logger.name, level)
    assert own.texts == [
        "levels.quiet 40",
        *("levels.new 30", "levels.new 40"),
        *("levels.later 30", "levels.later 40"),
    ]
    want(changes)
    assert (logging.root.level, quiet.level, new.level) == (logging.WARNING, logging.ERROR, logging.NOTSET)
    assert type(logging.root.level) is int
    assert own.filters == []


def test_only_the_wanted_logger_changes(changes):
    want(changes, levels=logging.DEBUG)
    assert logging.getLogger("levels.new").isEnabledFor(logging.DEBUG)
    assert not logging.getLogger("levelsother").isEnabledFor(logging.INFO)
    assert logging.root.level == logging.WARNING
    want(changes, levels=logging.CRITICAL)  # a higher level never silences a program
    assert logging.getLogger("levels.new").isEnabledFor(logging.WARNING)


def test_zyre_s_own_debug_lines_stay_off(changes):
    """New nodes log each event if this level is on, and are slower then."""
    want(changes, _=logging.DEBUG)
    assert not logging.getLogger("zyre").isEnabledFor(logging.DEBUG)
    assert logging.getLogger("zyre").isEnabledFor(logging.INFO)
    want(changes)
    assert logging.getLogger("zyre").level == logging.NOTSET


def test_levels_that_the_program_changes_stay(changes):
    """logging.config.dictConfig while a viewer looks."""
    want(changes, _=logging.DEBUG)
    logging.config.dictConfig(
        {
            "version": 1,
            "disable_existing_loggers": False,
            "root": {"level": "ERROR"},
            "loggers": {"levels.set": {"level": "DEBUG"}},
        }
    )
    changes.apply()  # as every second
    assert logging.root.level == logging.DEBUG
    want(changes)
    assert logging.root.level == logging.ERROR
    assert logging.getLogger("levels.set").level == logging.DEBUG


def test_names_of_levels():
    assert [level_number(level) for level in ("debug", " Warning ", "15", 15, 0)] == [10, 30, 15, 15, 0]
    for wrong in ("loud", "", -1, 1.5, True, 10_000, None):
        with pytest.raises(InvalidConfig, match="one of critical"):
            level_number(wrong)
