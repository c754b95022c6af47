"""A round that version 1.1 has stored continues with its answers."""

import pytest

from tests.pages.test_vote import table
from tests.support.releases import LAST, released
from zyre.web.pages.talk.slides import read_slides

#: Version 1.1 gave one of these questions an id that the text alone does not give.
TALK = "# Hi\n***\n# Q\n- [ ] a\n---\n# Q\n- [ ] a"


@pytest.mark.slow
def test_the_answers_stay_with_their_question(web, guest, tmp_path, monkeypatch):
    (path := tmp_path / "a.md").write_text(TALK)
    with monkeypatch.context() as patch:
        patch.setenv("PYTHONPATH", str(released(LAST) / "src"))
        host = web("talk", path, "--key", "opensesame")
    mia = guest(host.url)
    ids = [slide["question"]["id"] for slide in mia.call("slides") if slide["question"]]
    assert ids != [slide.question["id"] for slide in read_slides(TALK) if slide.question]
    for id in ids:
        assert not mia.write({mia.uuid: "a"}, f"answers {id}")
    host.stop()

    host = web("talk", path, "--key", "opensesame")
    assert [slide["question"]["id"] for slide in guest(host.url).call("slides") if slide["question"]] == ids
    host.stop()
    assert [row[3] for row in table(host.record("saved")["path"])[1:]] == ["1", "1"]
