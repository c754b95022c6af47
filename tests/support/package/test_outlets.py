"""The guards that programs meet without the command: log, exceptions, JSON, HTML, HTTP headers and environment."""

import json
import logging
import pickle
import subprocess
import sys
import traceback
from http.client import HTTPConnection

import pytest

import zyre
from tests.cli.awkward import ERROR, FILE, NAME, TEXT, assert_harmless, shown
from tests.cli.command import run
from tests.support.patience import PATIENCE
from zyre.jobs import JobFailed
from zyre.support.environment import environment_with
from zyre.support.event_json import json_line
from zyre.support.http_server import LocalHandler, LocalHttpServer
from zyre.support.markup import html


def raised(error, cause=None):
    with pytest.raises(type(error)):
        raise error from cause
    return error


@pytest.mark.parametrize("name", ["zyre", "zyre.gossip"])
def test_handlers_of_the_program_get_escaped_lines_causes_and_notes(name, caplog):
    error = raised(ValueError(ERROR), ExceptionGroup("some", [raised(OSError(FILE))]))
    error.add_note(TEXT)
    logging.getLogger(name).error("%s has %d", f"{NAME}\udce9", 3, exc_info=error)
    assert_harmless(caplog.text)
    assert all(shown(text) in caplog.text for text in (NAME, ERROR, FILE, TEXT))
    assert "in raised\n    raise error from cause\n" in caplog.text
    assert caplog.records[0].exc_info is None


def test_an_ordinary_record_keeps_its_arguments_and_its_exception(caplog):
    error = raised(ValueError("no\xa0paper"), raised(KeyError(1)))
    logging.getLogger("zyre").error("%s", "ada", exc_info=error)
    (record,) = caplog.records
    assert (record.args, record.exc_info[1]) == (("ada",), error)
    assert caplog.text.endswith("".join(traceback.format_exception(error)))


@pytest.mark.parametrize(
    "error", [zyre.PeerError(ERROR), zyre.StoreError(5, ERROR), zyre.InvalidPeer("x", ERROR), JobFailed("1", ERROR)]
)
def test_an_exception_escapes_its_text_and_keeps_its_details(error):
    copy = pickle.loads(pickle.dumps(error))
    assert_harmless(str(copy))
    assert shown(ERROR) in str(copy)
    assert ERROR in copy.args


@pytest.mark.slow
def test_the_command_escapes_uncaught_exceptions_and_the_log_of_other_packages():
    defect = f"""if True:
        import logging, threading, zyre.cli
        def fail(text):
            raise ValueError(text)
        def command(args, prog_name):
            logging.getLogger("other").warning({NAME!a})
            threading.Thread(target=fail, args=[{TEXT!a}]).start()
            fail({ERROR!a})
        zyre.cli.cli = command
"""
    code, _, error = run(first=defect)
    assert_harmless(error)
    assert (code, [shown(text) in error for text in (NAME, TEXT, ERROR)]) == (1, [True] * 3)


@pytest.mark.parametrize("text", [NAME, "\x7f", "\\\u2028"])
def test_json_has_no_control_characters_and_the_same_values(text):
    assert json_line(text).decode()[:-1].isprintable()
    assert json.loads(json_line(text)) == text


def test_html_escapes_each_value_once():
    items = [html("<li>{name}", name='"<{0}\udce9'), "<li>"]
    assert html("<ul>{items}", items=items) == "<ul><li>&quot;&lt;{0}\\udce9\n&lt;li&gt;"


def test_a_header_stays_one_header():
    class Handler(LocalHandler):
        def do_GET(self):
            self.send_response(204)
            self.send_header("Name", "\u732b\r\nSet-Cookie: a")
            self.end_headers()

    with LocalHttpServer(("127.0.0.1", 0), Handler) as server:
        client = HTTPConnection(*server.server_address, timeout=PATIENCE)
        client.request("GET", "/")
        server.handle_request()
        headers = client.getresponse().headers
        client.close()
    assert (headers["Name"], headers["Set-Cookie"]) == (r"\u732b\r\nSet-Cookie: a", None)


def test_no_text_keeps_a_program_from_starting(monkeypatch):
    monkeypatch.setenv("ZYRE_B", "of an outer command")
    environment = environment_with({"A": "-\0\ud83d", "B": "\u732b" * 50_000, "C": None})
    code = "import json, os; print(json.dumps([os.getenv('ZYRE_' + name) for name in 'ABC']))"
    output = subprocess.check_output([sys.executable, "-c", code], env=environment)
    assert json.loads(output) == ["-\ufffd?", None, None]
