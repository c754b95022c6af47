"""A wrong set-up is named with its remedy, in the terminal and on a page that only joins."""

import re

import pytest

from tests.support.nodes import until
from tests.web.conftest import PARTY
from tests.web.proxies.conftest import PAGE
from tests.web.proxies.test_recipes import INVITATION, PHOTO, UPLOAD, joined
from zyre.web import serve

pytestmark = pytest.mark.slow

ONLY_HOST = {"public_url": None, "proxies": [], "hosts": [PARTY]}
STRIPS = {"8080;": "8080/;"}
#: Changes of the nginx recipe, changes of the arguments, and words of the message.
FATAL = {
    "no options": (STRIPS, ONLY_HOST | {"hosts": []}, "--proxy 127.0.0.1 --public-url"),
    "only proxy_pass": (STRIPS | {"proxy_(set|http).*": ""}, ONLY_HOST, "Host $http_host"),
    "host without port": (STRIPS | {"http_host": "host"}, ONLY_HOST, "Host $http_host"),
    "no connection header": ({".*Connection.*": ""}, {}, 'Connection "upgrade"'),
    "path not given": ({}, ONLY_HOST, "no page at /quiz/"),
    "another path given": ({}, {"public_url": f"https://{PARTY}/party/"}, "no page at /quiz/"),
    "scripts taken": ({r"location \^~": "location ~ js$ {} location"}, {}, "/quiz/zyre.js does not come through"),
}
HARMLESS = {
    "not named": ({}, {"proxies": ["127.0.0.9"]}, "--proxy 127.0.0.1"),
    "no address of guests": ({".*Forwarded-For.*": ""}, {}, "does not set the header X-Forwarded-For"),
    "no public address": (STRIPS, ONLY_HOST, "--public-url {url}"),
    "wrong public address": (STRIPS, {"public_url": f"https://{PARTY}/party/"}, "--public-url {url}"),
    "short timeout": ({"proxy_pass": "proxy_read_timeout 3s; proxy_pass"}, {}, "proxy_read_timeout"),
}


@pytest.mark.full
def test_a_page_names_the_missing_upgrade_and_joins_after_the_repair(start_proxy, behind, browser, terminal):
    proxy = start_proxy("nginx", {".*Upgrade.*": ""})
    page = browser.open(behind(proxy).url)
    page.says("Upgrade $http_upgrade")
    assert terminal().count("Upgrade $http_upgrade") == 1
    proxy.start({})
    page.until("window.room?.online")
    assert page.text() == "Quiz"


@pytest.mark.full
@pytest.mark.parametrize(("changes", "options", "words"), FATAL.values(), ids=FATAL)
def test_a_page_that_cannot_work_says_why(changes, options, words, start_proxy, behind, browser, terminal):
    behind(proxy := start_proxy("nginx", changes), **options)
    browser.open(f"{proxy.url}#secret").says(words)
    assert words in terminal()


@pytest.mark.full
@pytest.mark.parametrize(("changes", "options", "words"), HARMLESS.values(), ids=HARMLESS)
def test_the_terminal_names_a_lesser_problem(changes, options, words, start_proxy, behind, browser, terminal):
    behind(proxy := start_proxy("nginx", changes), **options)
    assert joined(browser, f"{proxy.url}#secret").run(INVITATION)["url"] == f"{proxy.url}#secret"
    until(lambda: words.format(url=proxy.url) in terminal())


@pytest.mark.full
@pytest.mark.parametrize("text", [PAGE.replace("./", "/"), '<script type="module" src="/zyre.js"></script>'])
def test_an_absolute_address_below_a_path_is_named(text, start_proxy, behind, browser, pages, terminal):
    (pages / "index.html").write_text(text)
    browser.open(behind(start_proxy("caddy")).url).says("The script /zyre.js does not")
    assert "relative addresses" in terminal()


@pytest.mark.full
@pytest.mark.parametrize(("status", "words"), [(502, "gets no answer"), (404, "Another server"), (401, "password")])
def test_the_page_names_an_answer_of_the_proxy_itself(status, words, start_proxy, behind, browser):
    proxy = start_proxy("nginx", {"location": f"location = /quiz/zyre.ws {{ return {status}; }} location"})
    browser.open(behind(proxy).url).says(words)


@pytest.mark.full
def test_a_page_can_show_a_blocked_socket_itself(node, pages, browser, terminal):
    blocked = "class extends WebSocket { constructor(url) { super(`${url}.blocked`) } }"
    call = f"join([], {{ WebSocket: {blocked}, onProblem: (text) => (window.problem = text) }})"
    (pages / "index.html").write_text(PAGE.replace("join()", call))
    with serve(node, pages, port=0) as site:
        page = browser.open(site.url)
        page.until("window.problem")
        assert (page.run("problem"), page.text()) == (terminal(), "Quiz")
        assert "WebSocket does not open" in terminal()


@pytest.mark.full
@pytest.mark.parametrize(
    "setup",
    [
        ("nginx", {"client_max.*": ""}),
        pytest.param(("nginx", {"size 0": "size 100k", "ssl;": "ssl http2;"}), marks=pytest.mark.full),
        pytest.param(("caddy", {"tls": "request_body {\nmax_size 500KB\n}\ntls"}), marks=pytest.mark.full),
    ],
)
def test_an_upload_adapts_to_a_size_limit(setup, start_proxy, behind, browser, tmp_path, terminal):
    page = joined(browser, behind(start_proxy(*setup)).url)
    assert (tmp_path / "in" / page.run(UPLOAD)).read_bytes() == PHOTO
    assert "client_max_body_size" in terminal()


@pytest.mark.full
def test_a_limit_below_the_smallest_piece_is_named(start_proxy, behind, browser):
    page = joined(browser, behind(start_proxy("nginx", {"size 0": "size 1k"})).url)
    assert page.run(f"{UPLOAD}.catch((error) => error.message)").startswith("This is too large for the proxy")


@pytest.mark.full
@pytest.mark.parametrize("policy", ["default-src 'self'", "connect-src {url}"], ids=["scripts", "socket"])
def test_a_content_security_policy_is_named_with_one_that_works(policy, start_proxy, behind, browser, terminal):
    def sending(policy):
        return {"proxy_pass": f'add_header Content-Security-Policy "{policy}"; proxy_pass'}

    proxy = start_proxy("nginx", {})
    proxy.start(sending(policy.format(url=proxy.url)))
    browser.open(url := behind(proxy).url).says("Content-Security-Policy")
    proxy.start(sending(re.search("default-src.*blob:", terminal())[0]))
    assert joined(browser, url).text() == "Quiz"
