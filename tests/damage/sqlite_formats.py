"""The two SQLite stores: after a regular stop, and with the log that a killed process leaves."""

from contextlib import closing, contextmanager
from functools import partial

from tests.damage.frame import Format, touched
from tests.support.patience import PATIENCE
from zyre.core.effects import Discard, Keep, Mark
from zyre.engine.storage.durable_messages import SqliteStore
from zyre.engine.storage.sqlite_rows import PAGE
from zyre.identity import PeerId
from zyre.jobs.store import JobStore, State
from zyre.jobs.tables import LOST
from zyre.jobs.wire import pack_content

OWN, OTHER = PeerId("0" * 32), PeerId("1" * 32)
#: The first byte of an inner page of a table.
INNER_PAGE = 5


def content(number):
    """Some contents need several pages."""
    return (b"invoice %03d " % number * (800 if number % 50 == 7 else 2),)


@contextmanager
def opened_messages(folder):
    store = SqliteStore(folder / "store.db", OWN)
    restored = store.open()
    try:
        yield store, restored
    finally:
        store.close()
        store.wait_closed(PATIENCE)


def opened_jobs(folder):
    return closing(JobStore(str(folder / "store.db.jobs")))


def snapshot(folder):
    """The files as a kill at this moment would leave them."""
    return {path: path.read_bytes() for path in folder.iterdir()}


def put_back(files):
    for path, data in files.items():
        path.write_bytes(data)
        path.chmod(0o600)


def write_messages(folder, is_killed=False):
    """Leave the messages 51 to 250."""
    for stream, numbers in ((7, range(1, 151)), (8, range(151, 251))):
        with opened_messages(folder) as (store, _):
            for number in numbers:
                store.write(Keep(number, OTHER, stream, number, "", content(number), 86400.0))
                assert number % 25 or store.flush(PATIENCE)
            store.write(Discard(300, OTHER, 51))
            store.write(Mark(301, OTHER, 9, 4))
            assert store.flush(PATIENCE)
            files = snapshot(folder)
    put_back(files if is_killed else {})


def read_messages(folder):
    with opened_messages(folder) as (_, restored):
        letters = {letter.number: letter._replace(left=letter.left > 0) for letter in restored.letters}
        return letters | dict.fromkeys(restored.taken)


def write_jobs(folder, is_killed=False):
    """Leave 200 jobs, of which some are done or cancelled."""
    for places in (range(150), range(150, 200)):
        with opened_jobs(folder) as book:
            numbers = []
            for place in places:
                numbers.append(book.put("RENDER", pack_content(content(place)), place % 3, 3, 1.8e9))
                if place % 10 == 9:
                    book.commit()
            for number in numbers[50::9]:
                book.finish("RENDER", number, State.WAITING, pack_content((b"%d" % number,)), OTHER, "ada", 1.9e9)
            for number in numbers[51::9]:
                book.release("RENDER", number, State.WAITING, State.CANCELLED, 1.9e9)
            book.commit()
            files = snapshot(folder)
    put_back(files if is_killed else {})


def read_jobs(folder):
    with opened_jobs(folder) as book:
        tasks = {job.number: job for job in book.next("RENDER", 1000, 1 << 30)}
        rows = [row for row in book.rows("RENDER", 0, 1000) if row.reason != LOST]
        return {row.number: (book.queue, row, tasks.get(row.number), book.outcome(row.number)) for row in rows}


def most_lost(damage):
    """Damage costs at most the rows of the pages that it touches. The first page has the schema, and an inner page of a
    table leads to all rows below it. A log has the records of the last run."""
    if damage.path.name.endswith("-wal"):
        return 100
    if damage.start < PAGE or damage.original[damage.start // PAGE * PAGE] == INNER_PAGE:
        return float("inf")
    return touched(55, spare=PAGE // 55)(damage)


MESSAGES = Format("durable messages", write_messages, read_messages, ("store.db",), most_lost)
JOBS = Format("jobs", write_jobs, read_jobs, ("store.db.jobs",), most_lost)
KILLED = [
    Format(
        one.row,
        partial(one.write, is_killed=True),
        one.read,
        (*one.files, "*-wal", "*-wal", "*-commits"),
        most_lost,
        part="after a kill",
    )
    for one in (MESSAGES, JOBS)
]
FORMATS = [MESSAGES, JOBS, *KILLED]
