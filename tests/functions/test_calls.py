"""Offering and calling functions, in the simulator: arguments, results, errors and definitions."""

from __future__ import annotations

import functools
import importlib.util
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import date

import numpy as np
import pydantic
import pytest

import zyre
from zyre.functions import directory


@dataclass
class Pose:
    x: float
    y: float


class Order(pydantic.BaseModel):
    count: int = pydantic.Field(gt=0)


def move(to: Pose, speed: float = 1.0, *, key: str = "secret") -> Pose:
    """Drive to a place."""
    return Pose(to.x * speed, to.y * speed)


@pytest.fixture
def arm(lan):
    node = lan.node("arm")
    node.function(move)
    return node


@pytest.fixture
def boss(lan, arm):
    return lan.node("boss")


def test_a_result_is_plain_by_name_and_typed_by_function(boss):
    assert boss.call("move", Pose(1, 2), speed=0.5) == {"x": 0.5, "y": 1.0}
    assert boss.call("move", to={"x": 1, "y": 2}) == {"x": 1.0, "y": 2.0}
    assert boss.remote(move)(Pose(1, 2), 2) == Pose(2, 4)


def test_a_stub_needs_no_body_and_may_have_another_name(boss):
    def drive(to: Pose) -> Pose: ...

    assert boss.remote(drive, name="move")(Pose(1, 2)) == Pose(1, 2)


def test_a_result_that_does_not_fit_the_stub_names_its_sender(boss):
    def move(to: Pose) -> int: ...

    with pytest.raises(zyre.PayloadError, match="result must be int") as raised:
        boss.remote(move)(Pose(1, 2))
    assert raised.value.peer.name == "arm"


def test_arrays_bytes_and_models_travel(arm, boss):
    @arm.function
    def scale(image: np.ndarray, tag: bytes, order: Order) -> tuple[np.ndarray, bytes]:
        return image * order.count, tag[::-1]

    image, tag = boss.remote(scale)(np.arange(3, dtype="uint8"), b"\xff\x00", order=Order(count=2))
    assert (image.tolist(), image.dtype, tag) == ([0, 2, 4], np.uint8, b"\x00\xff")
    with pytest.raises(zyre.InvalidArguments, match=r"order\.count"):
        boss.call("scale", np.arange(3), b"", {"count": 0})


def test_no_name_of_a_parameter_collides_with_an_option(arm, boss):
    arm.function(lambda *args, **kwargs: [args, kwargs], name="echo")
    names = {"self": 1, "function": 2, "timeout": 3, "peer": 4, "name": 5}
    assert boss.call("echo", None, **names) == [[None], names]
    assert boss.call("echo") == [[], {}]


def test_local_classes_in_annotations_are_found(arm, boss):
    @dataclass
    class Local:
        number: int

    @arm.function
    def total(*parts: Local, **more: Local) -> int:
        return sum(part.number for part in (*parts, *more.values()))

    assert boss.call("total", Local(1), Local(2), third=Local(3)) == 6


def test_a_value_with_an_undefined_annotation_is_refused(arm, boss):
    ran = []

    @arm.function
    def vague(number: int, value: Missing = None) -> Missing:  # noqa: F821
        ran.append(number)

    with pytest.raises(zyre.ServiceError, match=r"'value' of 'vague' cannot be checked.*'Missing' is not defined"):
        boss.call("vague", 1, "a")
    with pytest.raises(zyre.InvalidType, match="the result of 'vague' cannot be checked"):
        boss.remote(vague)(2)
    boss.call("vague", 3)
    assert ran == [3]


@pytest.mark.parametrize("first_line", ["", "from __future__ import annotations"])
def test_types_that_are_imported_for_type_checkers_are_checked(arm, boss, tmp_path, first_line):
    (path := tmp_path / "calendar_of_arm.py").write_text(f"""{first_line}
import typing
if typing.TYPE_CHECKING:
    import datetime as dt
    from collections.abc import Sequence, NoSuchName
    from _typeshed import StrPath
def latest(days: Sequence[dt.date]) -> dt.date:
    return max(days).replace(day=1)
""")
    spec = importlib.util.spec_from_file_location(path.stem, path)
    spec.loader.exec_module(module := importlib.util.module_from_spec(spec))
    arm.function(module.latest)
    assert boss.remote(module.latest)(["2020-01-05", "2020-03-07"]) == date(2020, 3, 1)
    with pytest.raises(zyre.InvalidArguments, match=r"days\[0\]"):
        boss.call("latest", [5])
    assert not hasattr(module, "dt")


@pytest.mark.parametrize(
    ("args", "kwargs", "text"),
    [
        (({"x": 1, "y": "far"},), {}, r"to\.y must be float"),
        ((Pose(1, 2),), {"speed": "fast"}, "speed must be float"),
        ((Pose(1, 2),), {"sped": 1}, "no parameter 'sped' .did you mean 'speed'"),
        ((), {}, "missing a required argument: 'to'"),
        ((Pose(1, 2), 1, 2), {}, "too many positional arguments"),
        ((Pose(1, 2),), {"to": Pose(1, 2)}, "multiple values for argument 'to'"),
    ],
)
def test_a_wrong_argument_is_refused_by_its_name(boss, caplog, args, kwargs, text):
    with pytest.raises(zyre.InvalidArguments, match=text) as raised:
        boss.call("move", *args, **kwargs)
    assert "move(to: Pose, speed: float = 1.0, *, key: str = ...) -> Pose" in str(raised.value)
    assert "Traceback" not in caplog.text


@pytest.mark.parametrize(
    "frames",
    [('[{"x": 1, "y": 2}]',), ('{"to": {"x": 1, "y": 2}}',), ('{"0": {"x": 1, "y": 2}, "speed": 1}',)],
)
def test_a_plain_request_calls_a_function(boss, frames):
    assert boss.request("arm", "move", *frames).json() == {"x": 1, "y": 2}


@pytest.mark.parametrize("frames", [("no json",), ("5",), ("[]", "[]"), ("[" * 100_000,)])
def test_a_malformed_request_is_refused(boss, frames):
    with pytest.raises(zyre.ServiceError) as raised:
        boss.request("arm", "move", *frames)
    assert raised.value.kind == "wrong arguments"


@pytest.mark.parametrize("allowed", [False, True])
def test_an_exception_has_its_traceback_only_if_allowed(arm, boss, caplog, allowed):
    @arm.function(traceback=allowed)
    def divide(x):
        return x / 0

    with pytest.raises(zyre.ServiceError) as raised:
        boss.call("divide", 1)
    assert (raised.value.kind, raised.value.text) == ("ZeroDivisionError", "division by zero")
    assert ("return x / 0" in raised.value.traceback) == allowed
    assert ("return x / 0" in "".join(getattr(raised.value, "__notes__", ()))) == allowed
    assert caplog.text.count("raised an exception") == 1


def test_the_mistake_of_a_function_is_not_blamed_on_its_caller(arm, boss):
    arm.function(lambda: arm.call("move"), name="outer")
    with pytest.raises(zyre.ServiceError) as raised:
        boss.call("outer")
    assert type(raised.value) is zyre.ServiceError


def test_methods_partials_and_decorated_functions(arm, boss):
    class Lamp:
        def place(self, to: Pose) -> float:
            return to.x

    arm.function(Lamp().place)
    arm.function("slowly")(functools.partial(move, speed=0.5))
    arm.function(functools.wraps(move)(lambda *args: move(*args)), name="wrapped")
    assert boss.call("place", Pose(3, 4)) == 3
    assert boss.call("slowly", Pose(2, 4)) == boss.call("wrapped", Pose(1, 2)) == {"x": 1, "y": 2}
    with pytest.raises(zyre.InvalidType, match=r"node.function\(the_object.place\)"):
        arm.function(Lamp.place)


def test_mistakes_in_a_definition_are_refused_at_once(arm):
    async def later(): ...
    def with_node(node: zyre.Node): ...

    with pytest.raises(zyre.UsageError, match="AsyncNode"):
        arm.function(later)
    with pytest.raises(zyre.InvalidType, match="the parameter 'node' of 'with_node'"):
        arm.function(with_node)
    with pytest.raises(zyre.InvalidType, match="add name="):
        arm.function(lambda: None)
    with pytest.raises(zyre.InvalidName, match="no spaces"):
        arm.function(move, name="move it")
    with pytest.raises(zyre.InvalidConfig, match="already offers 'move'"):
        arm.function(lambda: None, name="move")
    assert arm.headers["X-FUNCTIONS"] == "move"


def test_a_cell_that_runs_again_replaces_its_function(arm, boss, caplog):
    names = {"__name__": "notebook", "node": arm}
    for version in (1, 2):
        exec(f"@node.function\ndef version():\n    return {version}", names)
        assert boss.call("version") == version
    assert "again" not in caplog.text


def test_a_generator_streams_typed_items(lan, arm, boss):
    ended = []

    @arm.function
    def path(count: int) -> Iterator[Pose]:
        try:
            yield from (Pose(step, 0) for step in range(count))
        finally:
            ended.append(count)

    assert list(boss.remote(path)(2)) == [Pose(0, 0), Pose(1, 0)]
    for pose in boss.call("path", 10**9):
        assert pose == {"x": 0, "y": 0}
        break
    lan.run_for(2)
    assert ended == [2, 10**9]
    with pytest.raises(zyre.InvalidArguments, match="count must be int"):
        boss.call("path", "long")


def test_the_directory_lists_and_describes_functions(lan, arm, boss):
    arm.service("status")(lambda request: None)
    lan.settle()
    assert {name: [peer.name for peer in peers] for name, peers in directory.offered(boss).items()} == {"move": ["arm"]}
    offer = directory.describe(boss, arm.uuid)
    (described,) = offer.functions
    assert (described.name, described.doc, described.is_stream) == ("move", "Drive to a place.", False)
    assert described.parameters[2] == {"name": "key", "kind": "KEYWORD_ONLY", "type": "str"}
    assert "secret" not in described.signature
    assert offer.services == ["status"]
    assert "X-FUNCTIONS" not in boss.headers


def test_a_provider_that_ends_at_once_is_told_to_run(arm, caplog):
    arm.stop()
    assert "end the program with node.run()" in caplog.text
