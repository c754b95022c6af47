"""The recipes of the manual and the hooks, with Vite's build and its development server, in Chromium."""

import json

import pytest
from websockets.exceptions import InvalidStatus
from websockets.sync.client import connect

import zyre
from tests.cli.command import Command
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.bundlers.project import EXAMPLE, Project, recipe
from tests.web.conftest import PARTY
from tests.web.npm_setup import BUNDLERS, BUNDLERS_SOURCE
from zyre.web import serve

pytestmark = pytest.mark.slow

#: Counts the connections to the gateway, and collects errors.
WATCH = """
    window.sockets = [], window.errors = [];
    window.WebSocket = class extends WebSocket {
      constructor(url, ...more) { super(url, ...more); if (`${url}`.includes("zyre.ws")) sockets.push(this); }
    };
    console.error = (error) => errors.push(`${error}`);
    onerror = console.error, onunhandledrejection = ({ reason }) => console.error(reason);
"""


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


@pytest.fixture
def probe(project):
    project.write({"src/main.tsx": (BUNDLERS_SOURCE / "probe.tsx").read_text()})
    project.edit("vite.config.ts", '"LUNCH"', '"LUNCH", "OTHER"')
    return project


def watched(browser, url):
    page = browser.open("about:blank")
    page.before_load(WATCH)
    page.go(url)
    return page


def reload(page):
    page.run("window.isOld = true, location.reload()")
    page.until("!window.isOld && window.seen")


def test_the_manual_shows_the_example():
    assert recipe("React") == {
        name: (EXAMPLE / name).read_text() for name in ("vite.config.ts", "src/main.tsx", "src/App.tsx")
    }


def test_react_as_in_the_manual(project, browser, port):
    project.build()
    with Command("web", project.dist, "--interface", "lo", "--port", port, "--http", "0") as command:
        url = command.wait_for("^http://")
        built = browser.open(url.replace("/#", "/a/b#"))
        built.fill("input", "soup")
        with project.developing(url) as link:
            local = link.replace("127.0.0.1", "localhost")
            page = watched(browser, local.partition("#")[0])
            page.says("its key is missing")
            page.go(local)
            page.until("document.querySelector('input')?.value === 'soup'")
            page.run("{ const input = document.querySelector('input'); input.focus(); input.setSelectionRange(0, 0) }")
            for letter in "hot ":  # the cursor stays in its place
                page.type(letter)
            built.until("document.querySelector('input').value === 'hot soup'")

            page.run("window.isOld = true")
            project.edit("src/App.tsx", "<h1>Lunch", "<h1>Dinner")
            page.says("Dinner")
            page.click("0 likes")
            built.says("1 likes")
            assert page.run("[window.isOld, sockets.length, errors]") == [True, 1, []]
            assert built.text().count("Guest") == 2
            page.click("Invite")
            page.says(link)
        built.run("history.pushState(null, '', '/scores'), window.isOld = true, location.reload()")
        built.until("!window.isOld && document.querySelector('input')")
        project.build()
        built.says("Dinner")
    assert not [path for path in project.dist.rglob("*.*") if url.partition("#")[2] in path.read_text()]


@pytest.mark.full
def test_hooks_in_strict_mode(probe, browser, node, tmp_path, caplog):
    with (
        serve(node, groups=["LUNCH", "OTHER"], files=tmp_path / "in") as site,
        probe.developing(site.url, "127.0.0.2") as link,
    ):
        page = watched(browser, link)
        while not isinstance(node.recv(3 * PATIENCE), zyre.Enter):
            pass
        node.whisper("Mia", "early")
        page.until("heard.length && seen.secret.error")
        page.run("seen.set({ dish: 'soup' }), seen.vote({ a: 1 }), seen.add(2), seen.append('hi'), seen.show({ x: 3 })")
        page.until("seen.votes.a && seen.likes === 2 && seen.records.length && seen.me.x && seen.people[0].x")
        node.whisper("Mia", "late")
        page.until("heard.includes('late soup')")
        assert page.run("[heard, sockets.length]") == [["early undefined", "late soup"], 1]
        assert page.run("upload(seen.room, new File(['x'], 'a.txt')).then(() => list(seen.room))")[0]["size"] == 1

        page.run("document.head.appendChild(document.createElement('script')).text = 'seen.set({ SECRET: NaN })'")
        page.until("seen.online && seen.message.includes('was not written')")

        for name in ("Ben", "Cy"):
            page.run(f"mount({{ name: {name!r}, groups: 'OTHER' }})")
            page.until(f"seen?.me.name === {name!r}")
            assert page.run("[seen.data, seen.people.length]") == [{}, 1]
        page.run("mount({ groups: 'SECRET' })")
        page.says("does not include the group SECRET")
        page.run("mount({ name: 'Mia' })")
        page.until("seen?.data.dish === 'soup'")

        page.run("window.Real = WebSocket, WebSocket = class extends Real { send() {} }, sockets.at(-1).close()")
        page.run("void seen.set({ dish: 'last' })")
        page.until("seen.status === 'offline' && seen.unsent === 1")
        page.run("mount()")
        page.until("!seen")
        page.run("WebSocket = Real, dispatchEvent(new Event('online'))")
        until(lambda: node.state("LUNCH").get("dish") == "last")
        page.until("sockets.every((socket) => socket.readyState === WebSocket.CLOSED)")
        assert [error for error in page.run("errors") if "SECRET" not in error] == []
        assert [text for text in caplog.messages if "SECRET" not in text] == []

        with pytest.raises(InvalidStatus, match="403"):
            connect(f"ws{link[4:].partition('#')[0]}@zyre/zyre.ws", origin=f"http://{PARTY}", proxy=None)


@pytest.mark.full
@pytest.mark.parametrize(
    ("browser", "base", "path"),
    [
        ("chromium", "./", "/dist/"),
        pytest.param("webkit", "./", "/dist/", marks=pytest.mark.full),
        pytest.param("webkit", "/x/", "/x/", marks=pytest.mark.full),
        pytest.param("firefox", "/", "/", marks=pytest.mark.full),
    ],
    indirect=["browser"],
)
def test_the_key_survives_a_router(probe, browser, node, base, path):
    probe.build("--base", base)
    with serve(node, probe.folder if base == "./" else probe.dist, groups=["LUNCH", "OTHER"], develop=True) as site:
        page, origin = browser.open(site.url.replace("/#", f"{path}#")), site.url.partition("/#")[0]
        page.until("window.seen")
        for route in ("scores", "a/b.c/#anchor", "#/x/y"):
            page.run(f"seen.navigate({path + route!r})")
            reload(page)
        browser.open(f"{origin}{path}a/b", beside=page).says(f"At {path}a/b.")
        browser.open(f"{origin}{path}#wrong", beside=page).says("This link is not valid")


@pytest.mark.full
def test_a_hash_router_never_sees_the_key(probe, browser, node):
    probe.edit("src/main.tsx", "BrowserRouter", "HashRouter")
    probe.edit("vite.config.ts", "zyre({", "zyre({ hashRouter: true,")
    probe.build()
    with serve(node, probe.dist) as site:
        page = browser.open(site.url)
        page.says("At /.")
        page.run("seen.navigate('/scores')")
        reload(page)
        page.says("At /scores.")


@pytest.mark.full
def test_a_build_for_another_path_says_so(project, browser, node):
    project.build()
    with serve(node, project.folder, groups=["LUNCH"]) as site:
        browser.open(site.url.replace("/#", "/dist/#")).says('build with base: "./"')


@pytest.mark.full
def test_a_build_without_the_plugin_finds_its_site(project, browser, node):
    project.edit("vite.config.ts", ', zyre({ groups: ["LUNCH"] })', "")
    project.build()
    with serve(node, project.dist, groups=["LUNCH"]) as site:
        browser.open(site.url).says("Here: Guest")


@pytest.mark.full
def test_page_and_terminal_say_that_the_site_does_not_run(project, browser, node):
    with serve(node, groups=["LUNCH"], key="w7hq3mzk") as site:
        pass
    with project.developing(site.url) as link:
        page = browser.open(link)
        page.until("document.querySelector('#root [role=status]')?.innerText.includes('Vite gets no answer')")
        assert 'Start "zyre web dist"' in project.log.read_text()
        assert project.log.read_text().count("ECONNREFUSED") == 1
        with serve(node, groups=["LUNCH"], key="w7hq3mzk", port=site.port):
            page.says("Here: Guest")


@pytest.mark.full
def test_a_bundle_may_await_the_modules_that_load_late(project, browser, node, tmp_path):
    script = """
        import { code, enter } from "zyre/page.js";
        const room = await enter({ asks: false });
        document.body.append(...(await code()), await room.files.add(new File(["x"], "late.txt")));
    """
    project.write({"src/main.tsx": script})
    project.build()
    with serve(node, project.dist, files=tmp_path / "in") as site:
        browser.open(site.url).says("late.txt")


@pytest.mark.full
def test_the_chat_of_the_manual_shows_waiting_records(project, browser, node):
    project.write(recipe("A name and a chat"))
    project.edit("src/main.tsx", 'RoomProvider name="Guest"', "")
    project.edit("src/main.tsx", "/RoomProvider", "/")
    project.build()
    with serve(node, project.dist, key="w7hq3mzk") as site:
        page = browser.open(site.url)
        for field, text in (("Name", "Mia"), ("Message", "one")):
            page.fill(f"[placeholder={field}]", text)
            page.press()
        page.says("Mia: one")
    page.fill("input", "two")
    page.press()
    page.says("Waiting: two")
    with serve(node, project.dist, key="w7hq3mzk", port=site.port):
        page.says("Mia: two")
        assert "Waiting" not in page.text()


@pytest.mark.full
def test_two_people_change_different_fields_of_one_item(project, browser, node):
    project.write(recipe("Two people change one item"))
    project.build()
    with serve(node, project.dist, key="w7hq3mzk") as site:
        mia, ben = browser.open(site.url), browser.open(site.url)
        mia.click("Add")
        ben.says("Open")
    mia.fill("input", "soup")  # without the site, neither sees the other's change
    ben.click("Open")
    with serve(node, project.dist, key="w7hq3mzk", port=site.port):
        for page in (mia, ben):
            page.until("document.querySelector('input')?.value === 'soup' && document.body.innerText.includes('Done')")
        ben.click("Remove")
        mia.until("!document.querySelector('input')")


def use_recipe(project, name):
    plugin = {
        "Vue": 'react from "@vitejs/plugin-vue"',
        "Svelte": '{ svelte as react } from "@sveltejs/vite-plugin-svelte"',
    }
    project.edit("vite.config.ts", 'react from "@vitejs/plugin-react"', plugin[name])
    project.edit("index.html", "main.tsx", "main.js")
    project.edit("index.html", '"root"', '"app"')
    project.write(recipe(name))


def order_twice(page, node):
    """The draft is a proxy of the framework. It must be copied, and stay writable."""
    page.fill("#name", "Mia")
    page.press()
    for dish in ("soup", "rice"):
        page.fill("[aria-label=Dish]", dish)
        page.click("Order")
        until(lambda dish=dish: node.state("LUNCH").get("order") == {"dish": dish, "extras": ["egg"]})
    node.state("LUNCH")["order"] = {"dish": "tea"}
    page.says("Ordered: tea")
    page.says("Here: Mia")
    assert page.run("[sockets.length, errors]") == [1, []]


@pytest.mark.full
@pytest.mark.parametrize("name", ["Vue", "Svelte"])
def test_a_recipe_is_built(project, browser, node, name):
    use_recipe(project, name)
    project.build()
    with serve(node, project.dist, hosts=[PARTY]) as site:
        page = watched(browser, site.url)
        order_twice(page, node)
        page.go(site.url.partition("#")[0] + "a/b")  # neither the key nor the name is asked again
        page.until("location.pathname === '/a/b' && document.body.innerText.includes('Here: Mia')")


#: Components that put the room's objects into the deep proxies of their framework, against the manual's advice.
CARELESS = {
    "Vue": """<script setup>
        import { reactive, ref } from "vue";
        const props = defineProps(["room", "state"]);
        const all = reactive({ ...props }), data = ref();
        all.state.subscribe((now) => (data.value = now));
        all.state.set({ copy: { ...data.value }, name: all.room.me.name, all: data.value });
        </script><template>Copied: {{ data.copy?.order.dish }} {{ data.all?.order.dish }}</template>""",
    "Svelte": """<script>
        const { lunch } = $props();
        let data = $state();
        lunch.subscribe((now) => (data = now));
        const order = $state(data.order);
        lunch.set({ copy: { ...data, order }, all: data });
        </script>Copied: {data.copy?.order.dish} {data.all?.order.dish}""",
}


@pytest.mark.full
@pytest.mark.parametrize("name", ["Vue", "Svelte"])
def test_a_recipe_is_hot_reloaded(project, browser, node, name):
    use_recipe(project, name)
    with serve(node, groups=["LUNCH"]) as site, project.developing(site.url) as link:
        page = watched(browser, link)
        order_twice(page, node)
        page.run("window.isOld = true")
        project.write({f"src/App.{name.lower()}": CARELESS[name]})
        page.says("Copied: tea tea")
        assert page.run("[window.isOld, sockets.length, errors]") == [True, 1, []]


@pytest.mark.full
def test_the_types_accept_the_apps_and_find_mistakes(project):
    project.write({"chat.tsx": recipe("A name and a chat")["src/App.tsx"]})
    project.write({"list.tsx": recipe("Two people change one item")["src/App.tsx"]})
    project.write({"probe.tsx": (BUNDLERS_SOURCE / "probe.tsx").read_text()})
    options = ("--noEmit", "--strict", "--skipLibCheck", "--jsx", "react-jsx", "--module", "preserve")
    files = ("src/main.tsx", "probe.tsx", "chat.tsx", "list.tsx", "vite.config.ts")
    project.run(BUNDLERS / "node_modules" / ".bin" / "tsc", *options, *files)


def test_a_server_imports_all_modules_and_renders_the_fallback(project):
    exports = json.loads((project.folder / "node_modules" / "zyre" / "package.json").read_text())["exports"]
    imports = "".join(f'import "zyre{name[1:]}";' for name in exports if not name.endswith((".css", ".json")))
    script = """
        import { createElement } from "react";
        import { renderToString } from "react-dom/server";
        import { RoomProvider } from "zyre/react";
        console.log(renderToString(createElement(RoomProvider, {}, "children")));
    """
    assert project.run("node", "--input-type=module", "-e", imports + script) == '<p role="status">Connecting …</p>\n'
