"""The keys of direct connections have fixed values, because nodes of different versions must agree on them."""

from zyre.security.direct_keys import derive_keys, next_key, prove

SECRETS, UUIDS = (bytes(range(32)), bytes(range(32, 64))), (b"\xaa" * 16, b"\xbb" * 16)


def test_keys_and_proofs_match_the_documented_values():
    one, other = derive_keys(SECRETS, UUIDS, 7, 1)
    assert one.hex() == "81414b1e9ff7ab352d359616df2c620e3fbea9d23c2ed9e83f790611d4f92009"
    assert other.hex() == "584381efccba818e0cc928c59698590364e237cdaf012408a0fb0b10f5789f4b"
    assert prove(other, False).hex() == "009452f6d19deeadaef9e4cab2630b48b0"


def test_every_input_changes_both_keys():
    inputs = [
        (SECRETS, UUIDS, 7, 1),
        ((bytes(32), SECRETS[1]), UUIDS, 7, 1),
        ((SECRETS[0], bytes(32)), UUIDS, 7, 1),
        (SECRETS, UUIDS[::-1], 7, 1),
        (SECRETS, UUIDS, 8, 1),
        (SECRETS, UUIDS, 7, 2),
    ]
    keys = [key for each in inputs for key in derive_keys(*each)]
    assert len({*keys, *map(next_key, keys)}) == 4 * len(inputs)
