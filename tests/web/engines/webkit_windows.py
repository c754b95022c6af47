"""Windows of WebKitGTK that obey commands. The system's Python runs this, with a socket as standard input.

    webkit_windows.py AUTHORITY

A command is a line of JSON: [window, method of `Window`, arguments ...]. Its answer is {"value"} or {"error"}.
"""

import json
import socket
import ssl
import sys
import traceback
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import gi

gi.require_versions({"Gdk": "3.0", "Gtk": "3.0", "WebKit2": "4.1"})
from gi.repository import Gdk, Gio, GLib, Gtk, WebKit2  # noqa: E402, the versions must be chosen first

PHONES = {}
#: Reports a release after the tasks that its click has begun.
REPORT_RELEASE = """`${addEventListener(
    "pointerup",
    () => setTimeout(() => webkit.messageHandlers.released.postMessage(""), 50),
    { capture: true, once: true },
)}`"""


def run_until(condition):
    while not condition():
        Gtk.main_iteration()


def new_phone(number, is_private):
    if is_private:
        return WebKit2.WebContext.new_ephemeral()
    folder = Path.home() / f"phone-{number}"
    storage = WebKit2.WebsiteDataManager(base_data_directory=f"{folder}/data", base_cache_directory=f"{folder}/cache")
    return WebKit2.WebContext(website_data_manager=storage)


def accept_dialog(_, dialog):
    if dialog.get_dialog_type() != WebKit2.ScriptDialogType.ALERT:
        dialog.confirm_set_confirmed(True)
    return True


def trust_site(phone, url):
    """Accept the certificate of a site if the test's authority has signed it. WebKit takes no further authorities."""
    site = urlsplit(url)
    if site.scheme != "https" or not sys.argv[1]:
        return
    context = ssl.create_default_context(cafile=sys.argv[1])
    with suppress(OSError), context.wrap_socket(socket.socket(), server_hostname=site.hostname) as connection:
        connection.connect((site.hostname, site.port or 443))
        certificate = ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True))
        phone.allow_tls_certificate_for_host(Gio.TlsCertificate.new_from_pem(certificate, -1), site.hostname)


class Window:
    def open(self, phone, is_private, language):
        if phone not in PHONES:
            PHONES[phone] = new_phone(phone, is_private)
        if language:
            PHONES[phone].set_preferred_languages([language])
        settings = WebKit2.Settings(
            enable_media_stream=True,
            enable_mock_capture_devices=True,
            enable_write_console_messages_to_stdout=True,
            enable_smooth_scrolling=False,
        )
        self._loads, self._files = 0, None
        self._view = WebKit2.WebView(web_context=PHONES[phone], settings=settings, is_muted=True)
        self._view.connect("load-changed", self._count_load)
        self._view.connect("permission-request", lambda _, request: request.allow() or True)
        self._view.connect("script-dialog", accept_dialog)
        self._view.connect("run-file-chooser", self._give_files)
        self._ends, scripts = [], self._view.get_user_content_manager()
        scripts.connect("script-message-received::released", lambda *_: self._ends.append("released"))
        scripts.register_script_message_handler("released")
        self._window = Gtk.Window(child=self._view)
        self._window.show_all()
        self.go("about:blank")

    def _count_load(self, _, step):
        self._loads += step == WebKit2.LoadEvent.COMMITTED

    def look(self, width, height, is_dark):
        Gtk.Settings.get_default().props.gtk_application_prefer_dark_theme = is_dark
        self._window.resize(width, height)

    def go(self, url):
        trust_site(self._view.get_context(), url)
        loads = self._loads
        self._view.load_uri(url)
        run_until(lambda: self._loads > loads or not self._view.props.is_loading)

    def evaluate(self, expression):
        loads, results = self._loads, []
        self._view.call_async_javascript_function(
            f"return {expression}", -1, None, None, None, None, lambda _, result: results.append(result)
        )
        run_until(lambda: results or self._loads > loads)
        try:
            return self._view.call_async_javascript_function_finish(results[0]).to_string()
        except (IndexError, GLib.Error):  # the page was left
            return None

    def before_load(self, script):
        frames, time = WebKit2.UserContentInjectedFrames.TOP_FRAME, WebKit2.UserScriptInjectionTime.START
        self._view.get_user_content_manager().add_script(WebKit2.UserScript(script, frames, time, None, None))

    def type(self, text):
        self._view.execute_editing_command_with_argument("InsertText", text)

    def press(self, key):
        for kind in (Gdk.EventType.KEY_PRESS, Gdk.EventType.KEY_RELEASE):
            self._send(kind, keyval=Gdk.keyval_from_name(key))

    def stroke(self, points):
        """Wait for the release: a script between press and release ends the user activation, which sound needs."""
        self.evaluate(REPORT_RELEASE)
        loads, self._ends = self._loads, []
        GLib.timeout_add(5000, self._ends.append, "no report")
        self._send_stroke(points)
        run_until(lambda: self._ends or self._loads > loads)

    def _send_stroke(self, points):
        (x, y), held = points[0], Gdk.ModifierType.BUTTON1_MASK
        self._send(Gdk.EventType.MOTION_NOTIFY, x=x, y=y)
        self._send(Gdk.EventType.BUTTON_PRESS, x=x, y=y, button=1)
        for x, y in points[1:]:
            self._send(Gdk.EventType.MOTION_NOTIFY, x=x, y=y, state=held)
        self._send(Gdk.EventType.BUTTON_RELEASE, x=x, y=y, button=1, state=held)

    def _send(self, kind, **fields):
        event = Gdk.Event.new(kind)
        event.set_device(Gdk.Display.get_default().get_default_seat().get_pointer())
        for name, value in fields.items():
            setattr(event, name, value)
        event.window = self._view.get_window()
        self._view.event(event)
        event.window = None  # the event has no reference of its own, but would release one

    def choose(self, files):
        self._files = [Path(file).as_uri().removeprefix("file://") for file in files]
        self.evaluate("`${document.querySelector('input[type=file]').click()}`")
        run_until(lambda: self._files is None)

    def _give_files(self, _, request):
        request.select_files(self._files) if self._files else request.cancel()
        self._files = None
        return True

    def picture(self, path):
        window = self._window.get_window()
        window.raise_()
        window.invalidate_rect(None, True)
        window.process_updates(True)
        Gdk.pixbuf_get_from_window(window, 0, 0, window.get_width(), window.get_height()).savev(path, "png", [], [])

    def crash(self):
        self._view.terminate_web_process()

    def close(self):
        self._window.destroy()


def main():
    lines, windows = socket.socket(fileno=0).makefile("rw"), defaultdict(Window)

    def obey(*_):
        if not (line := lines.readline()):
            sys.exit()
        number, method, *arguments = json.loads(line)
        try:
            answer = {"value": getattr(windows[number], method)(*arguments)}
        except Exception:
            answer = {"error": traceback.format_exc()}
        print(json.dumps(answer), file=lines, flush=True)
        return True

    GLib.io_add_watch(0, GLib.PRIORITY_DEFAULT, GLib.IO_IN | GLib.IO_HUP, obey)
    Gtk.main()


if __name__ == "__main__":
    main()
