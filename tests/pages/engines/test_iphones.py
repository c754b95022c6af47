"""The rules of iPhones, as far as WebKit on a computer and the source can show them: see docs/reference/browsers.md."""

import re
from pathlib import Path

import pytest

from tests.pages.content import film, needs_ffmpeg, photo, song
from tests.pages.engines.jobs import do_job, open_home, start_party
from tests.pages.host import below
from tests.pages.test_camera import EAR
from tests.pages.test_films import VIDEO, plays_after
from tests.support.nodes import until
from tests.web.engines import in_engines
from zyre.web.files.client_folder import CLIENT

ROOT = Path(__file__).parents[3]
PAGES = ROOT / "src" / "zyre" / "web" / "pages"
#: Code that Safari 15.4 lacks. A call with "?." passes.
TOO_NEW = (
    r"(?<!-)user-select:",
    r"(?<!-)backdrop-filter:",
    r'content: [^;]+ / "',
    r"\dcq(w|h|i|b|min|max)\b|color-mix\(|light-dark\(|subgrid|@starting-style|@media[^{\n]*[<>]",
    r"\(\?<[=!]|\bstatic \{",
    r"\.(toSorted|toReversed|toSpliced|groupBy|withResolvers|fromAsync|canParse|(to|is)WellFormed)\(",
    r"\.(checkVisibility|requestSubmit|showPopover|roundRect|union|intersection|difference|randomUUID)\(",
    r"\.(values|entries)\(\)\.(map|filter|find|some|every|forEach|toArray)\(",
    r"AbortSignal\.(any|timeout)\(|requestIdleCallback\(|new (OffscreenCanvas|(Dec|C)ompressionStream)",
)
FALLBACKS = r'-webkit-([\w-]+: \w+);\s+\1|(content: [^;]+);\s+\2 / ""|if \((AbortSignal\.\w+)\) return \3'
UPLOADING = sorted(page.parent.name for page in PAGES.glob("*/index.html") if 'type="file"' in page.read_text("utf-8"))


def test_no_page_needs_more_than_safari_15_4():
    files = [*CLIENT.glob("*"), *PAGES.glob("*/*"), *ROOT.glob("examples/web/*"), *ROOT.glob("examples/web/*/page/*")]
    found = [
        f"{file.relative_to(ROOT)}: {use[0]}"
        for file in files
        if file.suffix in (".js", ".css", ".html")
        for use in re.finditer("|".join(TOO_NEW), re.sub(FALLBACKS, "", file.read_text("utf-8")))
    ]
    assert found == []


@needs_ffmpeg
@pytest.mark.full
@in_engines("webkit")
class TestInWebKit:
    @pytest.fixture
    def visit(self, browser, stack, port, tmp_path):
        def visit(name, script=""):
            party = start_party(stack, port, tmp_path, {name, "vote", "chat"})
            phone = open_home(browser, party)
            phone.before_load(script)
            do_job(phone, party, name)
            return phone, party

        return visit

    @pytest.mark.parametrize("name", UPLOADING)
    def test_the_next_visit_names_the_files_of_a_dropped_tab(self, visit, tmp_path, name):
        phone, party = visit(name)
        file = song(tmp_path / "late.mp3") if name == "music" else photo(tmp_path / "late.jpg")
        phone.run("fetch = XMLHttpRequest.prototype.send = () => new Promise(() => {})")
        phone.choose(file)
        phone.says("Keep this page open")
        phone.crash()
        phone.go("about:blank")
        phone.go(below(party.host.url, name))
        phone.says(f"Not sent yet: {file.name}. Choose it again")
        phone.picture(tmp_path / f"unsent-{name}.png")
        phone.choose(file)
        phone.until("!Object.keys(localStorage).some((key) => key.startsWith('zyre-chosen'))")
        assert "Not sent" not in phone.text()

    def test_music_never_changes_its_rate(self, visit):
        phone, _ = visit("music", "addEventListener('ratechange', () => errors.push('a new rate'), true)")
        phone.run("import('./in-step.js').then((module) => Object.assign(window, module))")
        slow_player = """(() => {
            let now = 0, start = 9, jumps = 0;
            const audio = { readyState: 4, get currentTime() { return now - start; },
                set currentTime(second) { jumps++; start = now + 0.4 - second; } };
            for (const step = new InStep(audio, false); now < 60; now += 0.05) step.follow(now, now);
            return [jumps, Math.abs(start) < 0.04];
        })()"""
        assert phone.run(slow_player) == [2, True]

    def test_a_kept_film_names_its_limit_and_its_loss(self, visit):
        phone, _ = visit("films")
        phone.says("after seven days")
        phone.tap("Close")
        phone.until("!history.state?.isPlaying")
        phone.run("import('./storage.js').then(({ transact }) => transact('readwrite', (_, pieces) => pieces.clear()))")
        phone.tap("Sea")
        phone.says("The browser has deleted this film")

    def test_a_kept_copy_that_does_not_play_is_named_and_the_film_goes_on(self, visit):
        phone, _ = visit("films")
        phone.run(f"{VIDEO}.dispatchEvent(new Event('error'))")
        phone.says("does not play the kept copy")
        phone.until(f"{VIDEO}.src.startsWith('http')")
        plays_after(phone, 151)

    @pytest.mark.parametrize("script", ["", "delete window.indexedDB"])
    def test_a_window_without_storage_plays_and_says_that_it_keeps_nothing(self, browser, web, tmp_path, script):
        film(tmp_path / "Sea.mp4")
        phone = browser.open("about:blank", is_private=True)
        phone.before_load(script)
        phone.go(web("films", tmp_path).url)
        phone.tap("Sea")
        plays_after(phone, 0.1)
        phone.tap("Keep on this device")
        phone.says("cannot keep the film")

    @pytest.mark.parametrize(("name", "tile"), [("films", ".tile"), ("photos", ".open")])
    @pytest.mark.parametrize("tag", ["hev1", "hvc1"])
    def test_only_hevc_with_the_wrong_tag_is_converted(self, browser, web, tmp_path, name, tile, tag):
        film(tmp_path / "Sea.mp4", 30, "libx265", "aac", "-tag:v", tag, "-preset", "ultrafast")
        phone = browser.open(web(name, tmp_path).url)
        phone.touch(tile)
        phone.until(f"{VIDEO}.currentTime > 1 && {VIDEO}.src.includes('m3u8') == {int(tag == 'hev1')}")

    @pytest.mark.parametrize(("name", "field"), [("chat", "#room input"), ("notes", "#foot")])
    def test_the_keyboard_covers_no_field(self, visit, name, field):
        phone, _ = visit(name)
        for height in (400, 780):
            phone.run(f"Object.defineProperty(visualViewport, 'height', {{ value: {height}, configurable: true }})")
            phone.run("visualViewport.dispatchEvent(new Event('resize'))")
            assert height - 60 < phone.run(f"document.querySelector({field!r}).getBoundingClientRect().bottom") < height

    def test_a_page_works_after_the_button_back(self, visit, tmp_path):
        phone, _ = visit("notes", "addEventListener('pageshow', ({ persisted }) => (window.wasCached = persisted))")
        phone.tap("All pages")
        phone.says("Vote")
        (tmp_path / "notes.md").write_text("meanwhile")
        phone.run("history.back()")
        phone.until("wasCached && document.querySelector('textarea').value === 'meanwhile'")
        phone.fill("textarea", "again")
        until(lambda: (tmp_path / "notes.md").read_text() == "again")

    def test_the_camera_fills_the_window_and_its_sound_returns_after_a_call(self, visit, tmp_path):
        script = """delete Document.prototype.fullscreenEnabled;
            AudioContext = class extends AudioContext { constructor(how) { window.context = super(how); } }"""
        phone, _ = visit("camera", script)
        phone.run(EAR)
        phone.tap("Sound on")
        phone.until("loudest > 0.01 && context.state === 'running'")
        phone.run("context.suspend()")
        phone.until("context.state === 'running'")
        phone.tap("Full screen")
        phone.until("document.querySelector('#view').clientHeight === innerHeight")
        phone.picture(tmp_path / "full-screen.png")
        phone.touch("#view")
        phone.until("document.querySelector('#view').clientHeight < innerHeight")

    def test_a_websocket_that_does_not_open_leads_to_the_name_of_the_site(self, browser, stack, port, tmp_path):
        host = start_party(stack, port, tmp_path, ("vote", "chat")).host
        phone = browser.open("about:blank")
        phone.before_load("WebSocket = class extends WebSocket { constructor() { super('ws://127.0.0.1:4'); } }")
        phone.go(below(host.url, "vote"))
        phone.until(f"document.querySelector('#zyre-problem a').href === {below(host.serving['name_url'], 'vote')!r}")
        phone.picture(tmp_path / "by-name.png")
