"""No merge of the notes produces a word or a number that was never typed."""

import re
from random import Random

import pytest

from tests.support.nodes import until
from zyre.documents.replica import new_document
from zyre.web.pages.notes.merging import applied, edits_between, merged_edits
from zyre.web.pages.notes.shared_text import SharedText
from zyre.web.pages.notes.words import WORD

SEEDS = range(4)
PIECES = ("100", "200", "15", "7", "3.50", "10:30", "milk", "tea", "don't", "東京", *"aを\N{TENT}。     \n\n")


def merged(base, mine, theirs, is_repeated=False):
    return applied(theirs, merged_edits(base, mine, theirs, is_repeated))


def words(*texts):
    return {word for text in texts for word in WORD.findall(text) if not word.isspace()}


def some_text(random, most):
    return "".join(random.choices(PIECES, k=random.randint(0, most)))


def changed(random, text):
    """The text after a few edits, which may begin and end within words."""
    for _ in range(random.randint(1, 3)):
        start = random.randint(0, len(text))
        text = text[:start] + some_text(random, 3) + text[start + random.choice((0, 0, 1, 2, 5, 20)) :]
    return text


def exchange(*documents):
    for one in documents:
        for other in documents:
            other.apply_update(one.get_update())


def computers(text, count=2):
    documents = [new_document() for _ in range(count)]
    texts = [SharedText(document) for document in documents]
    for shared in texts:
        shared.begin_with(text)
    exchange(*documents)
    return documents, texts


CONFLICTS = [
    ("pay 100 euros", "pay 200 euros", "pay 150 euros", "pay 200  150 euros"),
    ("at 10:30", "at 11:30", "at 10:45", "at 11:30 10:45"),
    ("3.50", "4.50", "3.75", "4.50 3.75"),
    ("1 000 km", "2 000 km", "1 500 km", "2 000 1 500 km"),
    ("a cat", "a bat", "a car", "a bat car"),
    ("1234", "234", "123", "234  123"),
    ("", "milk", "tea", "milk tea"),
    ("東京へ", "北京へ", "東北へ", "北京 東北へ"),
]


@pytest.mark.parametrize(("base", "mine", "theirs", "result"), CONFLICTS)
def test_two_versions_of_a_word_are_both_kept(base, mine, theirs, result):
    assert merged(base, mine, theirs) == result
    documents, texts = computers(base)
    for shared, text in zip(texts, (mine, theirs), strict=True):
        shared.merge(base, text)
    exchange(*documents)
    assert str(texts[0]) == str(texts[1])
    assert words(str(texts[0])) == words(result)


def test_the_same_correction_is_made_once():
    assert merged("teh cat", "the cat", "the cat") == "the cat"
    assert merged("teh cat", "the cat", "the dog") == merged("teh cat", "the dog", "the cat") == "the dog"
    assert merged("pizza\n", "pizza\n+1\n", "pizza\n+1\n") == "pizza\n+1\n+1\n"


def test_a_file_that_lags_behind_the_typing_adds_nothing():
    """Two sites may save to one file."""
    assert merged("oat mi", "oat mil", "oat milk", is_repeated=True) == "oat milk"
    assert merged("oat milk", "oat mil", "oat mi", is_repeated=True) == "oat mi"
    assert merged("a ", "a tea", "a steak", is_repeated=True) == "a tea steak"


def test_edits_at_both_ends_of_a_long_paragraph_leave_one_in_its_middle_in_place():
    base = " ".join(f"Sentence {number} is short." for number in range(2000))
    mine, theirs = base.replace(" 1000 is", " 1000 was"), f"First. {base} Last."
    assert merged(base, mine, theirs) == f"First. {mine} Last."


@pytest.mark.parametrize("seed", SEEDS)
def test_a_merge_has_all_new_words_and_no_others(seed):
    random = Random(seed)
    for _ in range(500):
        base = some_text(random, 25)
        mine, theirs = changed(random, base), changed(random, base)
        assert applied(base, edits_between(base, mine)) == merged(base, base, mine) == mine
        assert words(mine, theirs) - words(base) <= words(merged(base, mine, theirs)), (base, mine, theirs)
        for is_repeated in (False, True):
            result = merged(base, mine, theirs, is_repeated)
            assert words(result) <= words(mine, theirs), (base, mine, theirs)
            assert set(re.findall(r"[0-9]+", result)) <= set(re.findall(r"[0-9]+", f"{mine} {theirs}"))


@pytest.mark.parametrize("seed", SEEDS)
def test_three_computers_with_cuts_and_stale_pages_have_only_typed_words(seed):
    random = Random(seed)
    for _ in range(15):
        documents, texts = computers(first := some_text(random, 25), 3)
        typed, seen = words(first), [first]
        for _ in range(20):
            shared = random.choice(texts)
            base = random.choice([str(shared), random.choice(seen)])
            is_current, text = base == str(shared), changed(random, base)
            shared.merge(base, text)
            assert not is_current or str(shared) == text
            typed |= words(text)
            exchange(*random.sample(documents, random.choice((0, 0, 2))))
            seen += map(str, texts)
            assert words(*seen[-3:]) <= typed
        exchange(*documents)
        assert len(set(map(str, texts))) == 1
        assert words(str(texts[0])) <= typed


def test_words_beside_a_changed_word_keep_their_order_across_computers():
    for _ in range(10):  # the order of two writers is random
        documents, (one, other) = computers("milk")
        one.merge("milk", "cream")
        other.merge("milk", "oat milk today")
        exchange(*documents)
        assert str(one) == "oat cream today"


def test_the_first_texts_of_two_computers_stay_apart():
    documents = new_document(), new_document()
    for document, text in zip(documents, ("milk", "tea"), strict=True):
        SharedText(document).begin_with(text)
    exchange(*documents)
    assert str(SharedText(documents[0])) in ("milk tea", "tea milk")


def test_the_document_grows_with_words_and_not_with_keystrokes():
    (document,), (shared,) = computers("\n", 1)
    text = "a" * 200
    for length in range(len(text)):
        shared.merge(text[:length], text[: length + 1])
    assert len(document.get_update()) < 2 * len(text)


@pytest.mark.full
def test_a_page_an_editor_and_a_draft_after_a_crash_change_one_number(web, guest, tmp_path):
    (path := tmp_path / "notes.md").write_text(base := "pay 100 euros\n")
    guest((host := web("notes", path)).url).call("sync", base=base, text="pay 200 euros\n", ticket=f"{1:012} 0 1")
    host.process.kill()
    host.end()
    path.write_text(path.read_text().replace("00", "70"))
    mia = guest(web("notes", path).url)
    mia.call("sync", base=base, text="pay 150 euros\n", ticket=f"{2:012} 0 1", repeated=True)
    until(lambda: "150" in path.read_text())
    # The file may or may not have had the first change at the crash.
    assert sorted(path.read_text().split()[1:-1]) in (["150", "170", "200"], ["150", "270"])
