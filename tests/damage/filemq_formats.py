"""The list of the files that a FILEMQ subscription has received."""

from contextlib import closing
from hashlib import sha1

from tests.damage.frame import Format, touched
from zyre.filemq.inbox import Inbox


def write(folder):
    with closing(Inbox(folder)) as inbox:
        for name in (f"Größe {number}.txt" for number in range(12)):
            inbox.write(name, 0, name.encode())
            inbox.complete(name, sha1(name.encode()).hexdigest().upper())
        inbox.save()


def read(folder):
    with closing(Inbox(folder)) as inbox:
        inbox.refresh()
        return inbox.digests


FORMATS = [Format("FILEMQ list", write, read, (".zyre-filemq.list",), touched(90))]
