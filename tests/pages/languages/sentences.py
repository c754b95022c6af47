"""Finds in the source the sentences with which zyre refuses a guest."""

import ast
import re
from functools import cache
from typing import NamedTuple

from zyre.web.files.client_folder import CLIENT
from zyre.web.site.app import PAGES

SOURCE = PAGES.parents[1]
#: Stands for each value that the code puts into a sentence.
VALUE = "7"
#: These modules talk to guests. Each of their texts counts, whichever way it takes to the page.
GUEST_MODULES = ("web/connection/*.py", "web/stores/*.py", "guests/*.py", "state/guest_*.py")
#: In the rest of zyre.web, the arguments of these calls count.
REFUSING_CALLS = {
    *("Refusal", "refused", "NotAdmitted", "Withheld", "Unreadable", "Incomplete"),
    *("PlainTextResponse", "HTTPException"),
}
#: Calls with a text that no guest reads: for the log, for a simulation, or for a client that breaks the protocol.
_OTHER_CALLS = re.compile(r"_log\.\w+|warn\w*|.*\.note_raised|DecodeError|ValueError|TypeError")
#: The causes for which a picture or film is refused are also kept in tables, far from the call.
_CAUSE = re.compile("(it|its|the computer's) ")
_SCRIPT_TEXT = re.compile(r"""^\s*(?://|/?\*).*|\s// .*|(["'`])((?:(?!\1).)*)\1""", re.MULTILINE)


class Sentence(NamedTuple):
    file: str
    text: str
    code: str = ""
    """The code of a refusal, or the ``why`` of a RoomError, if it stands beside the sentence."""
    call: str = ""


def _text_of(node, constants):
    """The text of a literal, or of a constant of the module. None for any other expression."""
    match node:
        case ast.Constant(str(text)):
            return text.replace("{}", VALUE)
        case ast.JoinedStr(parts):
            return "".join(_text_of(part, {}) for part in parts)
        case ast.FormattedValue(conversion=conversion):
            return repr(VALUE) if conversion == ord("r") else VALUE
        case ast.Name(name) if name in constants:
            return _text_of(constants[name], {})
    return None


def _code_of(call):
    given = {keyword.arg: keyword.value for keyword in call.keywords}
    code = call.args[1] if ast.unparse(call.func) == "refused" else given.get("code")
    return code.value if isinstance(code, ast.Constant) else ""


def _in_python(node, file, constants, counts, code="", call=""):
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):  # a docstring
        return
    if isinstance(node, ast.Call):
        name = ast.unparse(node.func)
        if _OTHER_CALLS.fullmatch(name):
            return
        if name in REFUSING_CALLS:
            counts, code, call = True, _code_of(node), name
    if (text := _text_of(node, constants if call else {})) is not None:
        is_cause = file.startswith("web/files/media/") and _CAUSE.match(text)
        if (counts or is_cause) and len(re.findall("[A-Za-z]{2,}", text)) >= 2 and " " in text.strip():
            yield Sentence(file, text.strip(), code, call)
        return
    for child in ast.iter_child_nodes(node):
        yield from _in_python(child, file, constants, counts, code, call)


def _in_script(path):
    source = re.sub(r"\$\{[^{}]*\}", VALUE, path.read_text("utf-8"))
    for found in _SCRIPT_TEXT.finditer(source):
        if re.fullmatch(rf"(?:[A-Z]|{VALUE})\S* .*[\w)][.?]", text := (found[2] or "").strip()):
            why = re.search(r'RoomError\("(\w+)", $', source[max(0, found.start() - 30) : found.start()])
            yield Sentence(path.relative_to(SOURCE).as_posix(), text, *((why[1], "RoomError") if why else ()))


@cache
def all_sentences():
    talking = {path for pattern in GUEST_MODULES for path in SOURCE.glob(pattern)}
    found = [sentence for path in CLIENT.glob("*.js") for sentence in _in_script(path)]
    for path in talking.union(PAGES.parent.rglob("*.py")):
        tree = ast.parse(path.read_text("utf-8"))
        constants = {ast.unparse(one.target): one.value for one in tree.body if isinstance(one, ast.AnnAssign)}
        found += _in_python(tree, path.relative_to(SOURCE).as_posix(), constants, path in talking)
    return sorted(set(found))
