import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.config import BASE_EXTENSIONS
from zyre.wire import services
from zyre.wire.extensions import EXTENSION_HEADER, application_headers, format_extensions, offered_extensions

FEATURES = st.frozensets(st.from_regex(r"[a-z]{1,8}", fullmatch=True), max_size=6)


@given(FEATURES)
def test_extensions_round_trip(features: frozenset[str]) -> None:
    assert offered_extensions({EXTENSION_HEADER: format_extensions(features)}) == BASE_EXTENSIONS | features


def test_a_node_without_the_header_is_of_another_kind() -> None:
    assert offered_extensions({"ROLE": "camera"}) is None


def test_words_stand_in_order_whatever_order_they_had() -> None:
    assert format_extensions(["memory", "goodbye", "direct"]) == "direct memory"


@given(st.text())
def test_any_header_value_is_read_without_error(value: str) -> None:
    """Invariant: any header value is split into words."""
    assert all(offered_extensions({EXTENSION_HEADER: value}) or ["nothing"])


def test_the_application_does_not_see_headers_of_the_protocol() -> None:
    assert application_headers({EXTENSION_HEADER: "empty", "X-ZYRE-LATER": "1", "X-HELLO": "World"}) == {
        "X-HELLO": "World"
    }


@pytest.mark.parametrize(
    ("service", "more", "is_service", "stays"),
    [(services.CLOCK, [b""], True, True), (services.FILES, [b""], True, False), (services.CLOCK, [], False, False)],
)
def test_of_all_services_only_files_cross_a_bridge(service, more, is_service, stays):
    content = [services.MARK + bytes([service]), *more]
    assert (services.is_service_message(content), services.stays_in_network(content)) == (is_service, stays)
