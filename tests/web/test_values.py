"""A dict means the same in Python and in Chromium, or its sender gets an error."""

import pytest

import zyre
from tests.support.nodes import expect
from tests.support.patience import PATIENCE
from zyre.web import serve

pytestmark = pytest.mark.slow

PAGE = """<script type="module">
import { join } from "./zyre.js";
window.room = await join(["G"], { name: "Mia" });
room.on("whisper", (event) => (window.got = event.json));
</script>"""


def test_both_directions(browser, node, tmp_path):
    numpy = pytest.importorskip("numpy")
    (tmp_path / "index.html").write_text(PAGE)
    with serve(node, tmp_path, groups=["G"]) as site:
        node.join("G")
        page = browser.open(site.url)
        page.until("window.room")
        mia = node.wait_for("Mia", timeout=PATIENCE)
        with pytest.raises(zyre.InvalidPayload, match="nan at"):
            node.whisper(mia, {"t": float("nan")})
        node.whisper(mia, {"t": numpy.float32(1.5), "on": numpy.bool_(True), "icon": "\U0001f321"})
        page.until("window.got")
        assert page.run("got") == {"t": 1.5, "on": True, "icon": "\U0001f321"}
        assert 'NaN, as in "t"' in page.run(
            "(() => { try { room.shout({ t: NaN }) } catch (e) { return e.message } })()"
        )
        page.run("room.shout(got), 1")
        assert expect(node, zyre.Shout).json() == page.run("got")
