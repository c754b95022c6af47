"""The login of a proxy expires while a page is open."""

import pytest

from tests.web.proxies.test_recipes import PHOTO, UPLOAD, joined

pytestmark = pytest.mark.full

ANSWERS = ["302 /login", "303 https://127.0.0.1:$server_port/login", "401", "403"]
LIST = "import('./files.js').then(({ list }) => list(room)).then(() => 'listed', (error) => error.message)"


def with_login(expired, answer):
    return {"(location.*)": rf"location /login {{ return 200 form; }} \1 if (-f {expired}) {{ return {answer}; }}"}


@pytest.mark.parametrize("answer", ANSWERS)
def test_a_page_asks_to_sign_in_and_continues(answer, start_proxy, behind, browser, tmp_path):
    proxy = start_proxy("nginx", changes := with_login(expired := tmp_path / "expired", answer))
    page = joined(browser, behind(proxy).url)
    assert page.run(LIST) == "listed"
    page.run("room.files.add(new File(['first'], 'first.txt'))")
    expired.touch()
    page.run(f"void (window.sent = {UPLOAD})")
    page.says("Sign in again")
    assert page.run(LIST).startswith("Sign in again")
    expired.unlink()
    assert (tmp_path / "in" / page.run("sent")).read_bytes() == PHOTO
    page.until("!document.querySelector('#zyre-problem')")
    expired.touch()
    proxy.start(changes)  # cuts the WebSocket
    page.says("Sign in again")
    expired.unlink()
    page.until("room.online && !document.querySelector('#zyre-problem')")


def test_the_first_upload_of_a_page_waits_too(start_proxy, behind, browser, tmp_path):
    page = joined(browser, behind(start_proxy("nginx", with_login(expired := tmp_path / "expired", ANSWERS[0]))).url)
    # The modules for uploads load just after the welcome.
    page.until("performance.getEntriesByType('resource').some(({ name }) => name.endsWith('-files.js'))")
    expired.touch()
    page.run(f"void (window.sent = {UPLOAD})")
    page.says("Sign in again")
    expired.unlink()
    assert (tmp_path / "in" / page.run("sent")).read_bytes() == PHOTO


def test_a_forbidden_method_is_not_taken_for_a_login(start_proxy, behind, browser):
    page = joined(
        browser, behind(start_proxy("nginx", {"proxy_pass": "limit_except GET { deny all; } proxy_pass"})).url
    )
    page.run("(later => void (window.setTimeout = (call, ms) => later(call, ms / 5)))(setTimeout)")
    assert "refuses this request (status 403)" in page.run(f"{UPLOAD}.catch((error) => error.message)")
    assert page.text() == "Quiz"
