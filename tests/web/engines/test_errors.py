"""The errors of a page's scripts reach the terminal from each engine."""

import re

import pytest

from tests.support.nodes import until
from tests.web.engines import ADDRESS, in_engines
from zyre.web import serve
from zyre.web.files.module_scripts import module_part, with_watched_modules

PAUSE = "await new Promise((done) => setTimeout(done));"
JOIN = "import { join } from '../zyre.js';"
MODULES = {"late.js": f"{PAUSE}\nwrong();", "broken.js": "\nconst = 1;", "needy.js": "import './absent.js';"}
#: The code of a module that begins in line 3, and the report of its mistake.
MISTAKES = {
    f"{PAUSE}\nwrong();": r"html:4: ReferenceError.*wrong.*\n    wrong\(\);",
    "wrong();": "html:3: ReferenceError.*wrong",
    f"wrong(); {PAUSE}": "html:3: ReferenceError.*wrong",
    "setTimeout(() => { wrong(); });": "html:3: ReferenceError.*wrong",
    "Promise.reject(new Error('Grüße'));": "html:3: Error: Grüße",
    f"{PAUSE} throw 'text';": 'Uncaught "text"',
    "const loop = {}; loop.loop = loop; Promise.reject(loop);": "Uncaught object",
    "const = 1;": "html:3: SyntaxError",
    "import { wrong } from '../zyre.js';": "html:3: SyntaxError.*wrong",
    "import 'react';": "html:3: TypeError.*react",
    "import './needy.js';": "absent.js does not exist",
    "import './late';": "late does not exist",
    "import './late.js';": "late.js:2: ReferenceError",
    "import './broken.js';": "broken.js:2: SyntaxError",
    "await import('./late.js');": "late.js:2: ReferenceError",
    "await import('./broken.js');": "SyntaxError",
    "</script><script type=module src=late.js>": "late.js:2: ReferenceError",
    "</script><script src=absent.js>": "absent.js does not exist",
    "</script><script>wrong()": "html:3: ReferenceError",
    "</script><img src=absent.png><script>": "absent.png cannot be loaded",
    f"{JOIN} const room = await join();\nawait room.state('OTHER');": "html:4: RoomError",
    f"{JOIN} const game = await (await join()).state();\ngame.set({{ a: NaN }});": "html:4: RoomError",
}


def check_mistakes(phone, node, folder, caplog, mistakes):
    (folder / "my games").mkdir()
    for name, code in MODULES.items():
        (folder / "my games" / name).write_text(code)
    wrong = []
    for number, code in enumerate(mistakes):
        page = folder / "my games" / f"{number}.html"
        page.write_text(f"<!doctype html>\n<script type=module>\n{code}\n</script>", "utf-8")
        # A site logs only ten errors at once.
        with serve(node, folder, groups=["CLASS"], develop=True, address=ADDRESS, port=0) as site:
            caplog.clear()
            phone.go(site.url.replace("#", f"my%20games/{page.name}#"))
            until(lambda: "my games" in caplog.text, f"a report of {code}")
            wrong += [] if re.search(MISTAKES[code], caplog.text) else [(code, caplog.messages)]
    assert not wrong, "\n".join(map(str, wrong))


@pytest.mark.full
@in_engines()
def test_each_mistake_is_logged_with_its_place(browser, node, tmp_path, caplog):
    check_mistakes(browser.open("about:blank"), node, tmp_path, caplog, MISTAKES)


@pytest.mark.full
@in_engines()
def test_watched_modules_run_once_and_in_their_turn(browser, node, tmp_path):
    """The first module loads longest, so that all get their turn in one task. There, the last one overtook another."""
    (tmp_path / "own.js").write_text("import './zyre.js'; steps.push('file'); export const word = 'inline';")
    (tmp_path / "index.html").write_text("""<!doctype html><meta name=zyre content=CLASS><script>steps = []</script>
        <script type=importmap>{"imports": {"own": "/own.js"}}</script>
        <script type=module src=own.js></script><script defer src="data:,steps.push('deferred')"></script>
        <script type=module>import { word } from "own"; steps.push(word, document.querySelector("p").id);
        addEventListener("DOMContentLoaded", () => steps.push("ready")); await new Promise(() => {});</script>
        <script type=module>steps.push("last"); onload = () => steps.push("loaded");</script><p id=parsed>""")
    with serve(node, tmp_path, develop=True, address=ADDRESS) as site:
        phone = browser.open(site.url.replace("#", "a/route#"))
        phone.until("steps.includes('loaded')")
        assert phone.run("steps") == ["file", "deferred", "inline", "parsed", "last", "ready", "loaded"]


@pytest.mark.parametrize(
    "before", ["<!--", "<textarea>", "<template>", "<base href=a/>", "<meta http-equiv=Content-Security-Policy>"]
)
def test_a_module_stays_as_it_is_where_watching_would_change_the_page(before):
    module = "<p>\r\n<SCRIPT\ntype=module>a < b && '&amp;'</SCRIPT>-->"
    assert module_part(module, "a.html", "0.code.js") == "\r\n\na < b && '&amp;'"
    assert with_watched_modules(before + module, "a.html") == before + module
