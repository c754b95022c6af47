from zyre.wire import state_sync


def test_a_digest_knows_no_order_and_confuses_nothing() -> None:
    assert state_sync.digest_of(["a", "b"], {"x": "1", "y": "2"}) == state_sync.digest_of(
        ["b", "a"], {"y": "2", "x": "1"}
    )
    different = [
        ([], {}),
        (["a"], {}),
        ([], {"a": ""}),
        (["ab"], {}),
        (["a", "b"], {}),
        ([], {"a": "b"}),
        ([], {"ab": ""}),
        ([], {"": "ab"}),
    ]
    assert len({state_sync.digest_of(groups, headers) for groups, headers in different}) == len(different)
