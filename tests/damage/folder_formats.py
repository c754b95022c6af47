"""The trash of a folder, and what a shared folder knows of other computers."""

from tests.damage.frame import Format, touched
from zyre.files import Trash
from zyre.files.trash.trash_bin import TrashBin


def write_trash(folder):
    trash = TrashBin(folder)
    for number in range(12):
        (path := folder / f"Größe {number}.txt").write_text(str(number))
        trash.delete(path)


def read_trash(folder):
    files = Trash(folder).files()
    assert len(files) == 12, "a file may lose its name, but not its content"
    return {file.path: file.content.read_text() for file in files if not file.path.startswith("unknown/")}


FORMATS = [
    Format("trash", write_trash, read_trash, (".zyre-trash/*/.zyre-list",), touched(90)),
]
