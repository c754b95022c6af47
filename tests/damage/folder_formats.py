"""The trash of a folder, and what a shared folder knows of other computers."""

from tests.damage.frame import Format, touched
from zyre.files import Trash
from zyre.files.trash.trash_bin import TrashBin
from zyre.share.access.acquaintances import Answer, Answers
from zyre.share.access.credentials import Credentials


def write_trash(folder):
    trash = TrashBin(folder)
    for number in range(12):
        (path := folder / f"Größe {number}.txt").write_text(str(number))
        trash.delete(path)


def read_trash(folder):
    files = Trash(folder).files()
    assert len(files) == 12, "a file may lose its name, but not its content"
    return {file.path: file.content.read_text() for file in files if not file.path.startswith("unknown/")}


def write_answers(folder):
    Answers(folder).save({f"{number:064}": Answer("ab" * 32, "bob", number % 2 == 0) for number in range(12)})


def read_answers(folder):
    (answers := Answers(folder)).load()
    return answers.known


def read_secret(folder):
    return {"secret": Credentials(folder, None).secret()}


FORMATS = [
    Format("trash", write_trash, read_trash, (".zyre-trash/*/.zyre-list",), touched(90)),
    Format("known computers", write_answers, read_answers, (".zyre-share/computers",), touched(150)),
    Format("known computers", read_secret, read_secret, ("secret",), is_renewed=True, part="secret"),
]
