import pytest

import zyre
from zyre.errors import InvalidConfig, InvalidName
from zyre.valid_names import check_group, check_header, check_headers, check_name


@pytest.mark.parametrize("check", [check_name, check_group])
@pytest.mark.parametrize("value", ["a", "x" * 255, "é" * 127, "with blanks", "GLOBAL"])
def test_valid_names_are_returned(check, value):
    assert check(value) == value


@pytest.mark.parametrize("check", [check_name, check_group])
@pytest.mark.parametrize(
    ("value", "why"),
    [
        ("", "empty"),
        ("x" * 256, "256 bytes in UTF-8; the limit is 255"),
        ("é" * 128, "256 bytes"),
        ("a\0b", "NUL"),
        ("\ud800", "surrogates"),
        (b"bytes", "not bytes"),
        (None, "not NoneType"),
    ],
)
def test_invalid_names_are_refused_with_the_rule(check, value, why):
    with pytest.raises(InvalidName, match=why):
        check(value)


@pytest.mark.parametrize("argument", ["groups", "interface", "join", "gossip_bind", "gossip_connect"])
def test_an_argument_that_is_no_collection_is_named(argument):
    with pytest.raises(InvalidConfig, match=f"{argument} is 5; it must be a collection"):
        zyre.Node(**{"interface": "lo", "port": 0, argument: 5}).start()


def test_a_header_may_have_an_empty_value_and_a_long_one_up_to_the_limit():
    assert check_header("name", "", 10) == ("name", "")
    assert check_header("name", "v" * 10, 10) == ("name", "v" * 10)
    with pytest.raises(InvalidName, match="limit is 10"):
        check_header("name", "v" * 11, 10)
    with pytest.raises(InvalidName, match="header name"):
        check_header("", "v", 10)


def test_all_headers_are_checked():
    assert check_headers({"a": "1", "b": "2"}, 10) == {"a": "1", "b": "2"}
    with pytest.raises(InvalidName):
        check_headers({"a": "1", "b": "2\0"}, 10)
    with pytest.raises(InvalidName, match="must be a dict"):
        check_headers(["role"], 10)


def test_a_header_name_with_blanks_is_kept_with_a_warning():
    with pytest.warns(UserWarning, match="peers look for 'role'"):
        assert check_header("role ", "printer", 100) == ("role ", "printer")


def test_a_header_name_of_the_protocol_gives_a_warning():
    with pytest.warns(UserWarning, match="peers do not see the header 'X-ZYRE-ROLE'"):
        assert check_headers({"X-ZYRE-ROLE": "camera"}, 100) == {"X-ZYRE-ROLE": "camera"}
