"""A wall clock that is set moves no time in a page. Sleep does, as soon as the gateway has confirmed it."""

import json
from itertools import permutations

import pytest

from tests.web.phones import PAGE, open_phone
from zyre.web import serve

pytestmark = pytest.mark.slow

#: Plays a history on virtual clocks, and returns the errors of the stamps after each step: for the page itself, and for
#: a later page that finds them in its storage.
PLAY = """import("./zyre-time.js").then(({ ClusterTime }) => (window.play = (steps) => {
  const real = [Date.now, performance.now];
  let truth = 1e9, wall = 5e8, awake = 1;
  [Date.now, performance.now] = [() => wall * 1000, () => awake * 1000];
  const answer = () => ({ sent: awake, arrived: truth, left: truth, error: 0 });
  const time = new ClusterTime(() => {}), delayed = answer();
  time.measure(answer());
  const made = steps.map(([slept, set]) => {
    [truth, wall, awake] = [truth + 5 + slept, wall + 5 + slept + set, awake + 5];
    return [time.stamp(), truth];
  });
  const stored = structuredClone(made), later = new ClusterTime(() => {});
  time.measure(delayed), time.measure(answer()), later.measure(answer());
  const errors = (clock, stamps) => stamps.map(([stamp, at]) => Math.round(clock.timeOf(stamp) - at) + 0);
  const result = [errors(time, made), errors(later, stored)];
  [Date.now, performance.now] = real;
  return result;
})).then(() => {})"""
CLOCKS = """<script>
  var set = 0, slept = 0;
  const wall = Date.now, awake = performance.now.bind(performance);
  [Date.now, performance.now] = [() => wall() + set, () => awake() - slept];
</script>"""


@pytest.fixture
def site(node, tmp_path):
    (tmp_path / "class.html").write_text(CLOCKS + PAGE)
    with serve(node, tmp_path / "class.html", functions=["help"]) as site:
        yield site


def test_stamps_have_the_true_time_after_any_order_of_sleeps_and_changes(browser, site):
    mia = open_phone(browser, site.url)
    mia.run(PLAY)
    steps = [(0, 0), (600, 0), (45, 0), (0, 3600), (0, -3600), (0, 100)]
    histories = [*permutations(steps, 3), [(600, 3600)], [(600, -3600)], [(30, 0)] * 20]
    for history, (own, later) in zip(histories, mia.run(f"{json.dumps(histories)}.map(play)"), strict=True):
        assert not any(own), history
        assert max(later) <= 0, history
        if not all(map(any, zip(*history, strict=True))):  # only sleeps, or only changes
            assert not any(later), history


def test_a_changed_clock_rings_no_alarm_closes_no_map_and_decides_no_conflict(browser, node, site):
    mia, tom = (open_phone(browser, site.url, name) for name in ("Mia", "Tom"))
    mia.run("window.end = room.clock.now() + 1800, room.clock.at(end, () => (window.rang = true)), 1")
    for jump, first, last in [("set += 36e5", mia, tom), ("set -= 72e5", tom, mia), ("slept += 6e5", tom, mia)]:
        mia.run(f"cut(), {jump}")
        for page in (first, last):
            moment = node.clock.now() + 0.5  # more than the error of the clocks
            tom.until(f"room.clock.now() > {moment}")
            page.run(f"void game.set({{ '{jump}': room.name }})")
        assert mia.run("[window.rang ?? false, game.map('m', { until: end }).closed]") == [False, False]
        mia.run("mend()")
        for page in (mia, tom):
            page.until("!room.unsent")
        assert node.state("CLASS")[jump] == last.run("room.name")


def test_barriers_and_requests_end_with_the_room(browser, site):
    mia = open_phone(browser, site.url)
    calls = "refusal(room.clock.barrier('go', 2)), refusal(room.request('teacher', 'help'))"
    ends = mia.run(f"cut(), Promise.all([{calls}, (room.close(), 'left'), {calls}])")
    assert [end.partition(":")[0] for end in ends] == ["left"] * 5
