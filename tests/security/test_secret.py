import pickle

import pytest

from zyre.errors import InvalidConfig
from zyre.security.secret import cluster_keys, keys_of_all

SECRET = "correct horse battery staple"


def test_golden_keys():
    """Golden values: different keys would separate old nodes from new ones."""
    keys = cluster_keys(SECRET)
    assert keys.beacon.hex() == "b8b1f6859bb47e634c0d2195d5ab326475b96c47699c9f9a74b8d716281dfbd2"
    assert keys.member.hex() == "e0d519ccf0565e75313ceb35ad9031357811e89732dd03899f80c47a54076597"
    assert keys.place("tcp:5555").hex() == "67cbece1d1aea0ec1ac7197314c84c4b98f355c77fbb52719de5b4a761b56c5c"


@pytest.mark.slow
def test_whitespace_and_unicode_form_of_a_secret_do_not_matter():
    assert cluster_keys(f" {SECRET}\n").member == cluster_keys(SECRET).member
    assert cluster_keys("caf\u00e9").member == cluster_keys("cafe\u0301").member
    assert cluster_keys("Caf\u00e9").member != cluster_keys("caf\u00e9").member


def test_each_purpose_has_a_key_of_its_own():
    keys = cluster_keys(SECRET)
    assert len({keys.beacon, keys.member, keys.place("tcp:1"), keys.place("tcp:2"), keys.place("")}) == 5


@pytest.mark.parametrize("wrong", ["", "  \n", b"bytes", 7, None])
def test_invalid_secrets_are_refused(wrong):
    with pytest.raises(InvalidConfig) as caught:
        cluster_keys(wrong)
    assert "zyre keys secret" in str(caught.value) or "must be a string" in str(caught.value)


def test_text_in_another_encoding_is_refused_without_showing_it():
    with pytest.raises(InvalidConfig, match="UTF-8") as caught:
        cluster_keys("gr\udcfcn")
    assert caught.value.__cause__ is None
    assert "gr" not in str(caught.value)


def test_nothing_shows_it():
    keys = cluster_keys(SECRET)
    for text in (repr(keys), str(keys)):
        assert text == "<ClusterKeys>"
    with pytest.raises(TypeError):
        pickle.dumps(keys)


@pytest.mark.parametrize(
    "pasted",
    [
        'Ann\'s\N{NO-BREAK SPACE}"green"\N{NARROW NO-BREAK SPACE}horse-7...',
        '\N{LEFT-TO-RIGHT EMBEDDING} Ann\'s "green" hor\N{SOFT HYPHEN}se-7...\N{ZERO WIDTH SPACE}',
        "Ann\u2019s \u201cgreen\u201d horse\N{EN DASH}7\N{HORIZONTAL ELLIPSIS}",
        "Ann's \u201egreen\u201c horse\N{NON-BREAKING HYPHEN}7\N{VARIATION SELECTOR-16}...",
    ],
    ids=["spaces", "invisible", "english", "german"],
)
def test_a_pasted_secret_is_the_typed_one_and_its_old_keys_stay_valid(pasted):
    typed = 'Ann\'s "green" horse-7...'
    assert keys_of_all([typed]) == (cluster_keys(typed),)
    assert keys_of_all([pasted]) == (cluster_keys(typed), cluster_keys(pasted))


def test_a_secret_of_invisible_characters_is_empty():
    with pytest.raises(InvalidConfig, match="empty"):
        keys_of_all(["\N{ZERO WIDTH SPACE}"])
