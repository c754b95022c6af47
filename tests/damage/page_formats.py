"""The files of sites and ready pages. Their modules need the extra web, so each function imports its own."""

import shutil
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.damage.frame import Format, touched
from tests.damage.key_formats import private_key
from tests.damage.service_formats import lone_node

EARLIER_HOUSEHOLD = Path(__file__).parents[1] / "compatibility/samples/0dfd30be/household/.zyre-pages/household"


@contextmanager
def open_page(name, folder, key="key", is_direct=True):
    from zyre.web.site.page import Page, Surroundings

    with lone_node() as node:
        yield Page(name, folder, Surroundings(node, folder, key, lambda *_, **fields: None, is_direct, True))


def guests():
    from zyre.web.site.page import Caller

    return [Caller(f"{number:032X}", f"Guest {number}", "127.0.0.1", False) for number in range(12)]


def links(folder):
    from zyre.cli.start.web.data_folder import open_site_store

    with open_site_store("quiz", "", str(folder)) as store:
        return {"guest": store.links.guest_key, "host": store.links.host_key}


def link_of_a_subject(folder):
    from zyre.cli.start.web.site_links import Purpose, SiteLinks

    return {"guest": SiteLinks(folder, Purpose("CHAT"), None, None).guest_key}


def default_group(folder, groups=("ALERTS", "CLASS")):
    from zyre.cli.start.web.default_group import with_default_group
    from zyre.web.access.new_links import new_invitation

    main = with_default_group(new_invitation(groups), folder, (), folder / "zyre-data").main
    return {"main": main} if main == "CLASS" else {}


def result_file(folder, is_new=False):
    from zyre.web.pages.results import _ResultFile

    file = _ResultFile(folder / "last.result", None, folder / "result.csv")
    file.write(b"1\r\n") if is_new else file.resume(b"1\r\n")
    return {"name": file.path.name} if file.path else {}


def edition(folder, is_fresh=False):
    from zyre.web.edition import Edition

    if is_fresh:
        Edition(folder).renew()
    return {"name": name} if (name := Edition(folder).name) else {}


def lineage(folder, is_fresh=False):
    from zyre.cli.start.web.data_folder import open_site_store

    with open_site_store("quiz", "", str(folder), is_fresh) as store:
        return {"marks": sorted(store.claim.marks)} if store.claim.marks else {}


def site_name(folder):
    from zyre.web.site.local_name import LocalName, Naming

    with LocalName(Naming("quiz", "", folder)) as name:
        return {"name": name.host}


def private_page(folder):
    from zyre.web.site.group_tag import private_group

    with lone_node() as node:
        return {"group": private_group(node, "DIARY", folder / "diary.page", True, ())}


def ended_links(folder, key="present"):
    from zyre.web.access.link_history import links_in_use

    return dict.fromkeys(links_in_use(folder / "zyre-history.secret", [key]).ended_keys)


def replace_links(folder):
    for key in (*"abcdefgh", "present"):
        ended_links(folder, key)


def camera(folder):
    from zyre.web.pages.camera.program import _secret

    with open_page("camera", folder) as page:
        return {"secret": _secret(page)}


def subtitle_owners(folder, films=0):
    from types import SimpleNamespace

    from zyre.web.pages.films.stray_subtitles import StraySubtitles

    latest = [{"name": f"{number}.mp4", "size": number, "time": 1.5} for number in range(films)]
    companions = [f"{number}.en.srt" for number in range(films)]
    strays = StraySubtitles(SimpleNamespace(folder=Path("/films"), latest=latest, companions=companions), folder)
    strays.update()
    return strays._owners


def inbox(folder, new_guests=list):
    from zyre.web.pages.inbox.accounts import HOST, Accounts

    with open_page("inbox", folder) as page:
        program = Accounts(page, folder)
        for guest in new_guests():
            program.account(guest)
        return {uuid: account for uuid, account in program._accounts.items() if uuid != HOST}


def inbox_copies(folder, new=0):
    from zyre.web.pages.inbox.backup.ledger import Copy, Ledger

    ledger = Ledger(folder)
    ledger.update({f"{n}.jpg": Copy((n, 2, 3), f"{n:064}", f"{n}.jpg", (n, "noon"), True) for n in range(new)})
    return ledger.copies


def inbox_drive(folder, is_new=False):
    from zyre.web.pages.inbox.backup.folder import FolderTarget

    target = FolderTarget(folder / "copies", folder / "inbox", folder, lambda: None)
    if is_new:
        target.prepare()
    return {"mount": target.mount} if target.mount else {}


def door(folder, new_guests=list):
    from zyre.web.pages.door.program import _Door

    with open_page("door", folder) as page:
        program = _Door(page, "", None)
        for guest in new_guests():
            program.enter(guest, guest.name)
        return program.guests


def door_link(folder, key="second"):
    from zyre.web.pages.door.list_file import list_file

    with open_page("door", folder, key, is_direct=False) as page:
        path = list_file(page, "door")
    if key == "first":
        path.touch()
    return {"list": path.name} if path.exists() else {}


def internet_door(folder, new_guests=list):
    from zyre.web.pages.door.guests import GuestList, Terms

    stored = GuestList(folder / "link.guests", Terms(3600, 5))
    for number, guest in enumerate(new_guests()):
        stored.add(guest, f"02:00:00:00:00:{number:02x}", "", 0)
        stored.save()
    return {key: (one.name, one.code, one.devices, round(one.end)) for key, one in stored.by_id.items()}


def write_notes(folder):
    from zyre.web.pages.notes.base_copy import Base, write_base

    write_base(folder / "notes.base", Base("pay 100 euros\n", b"document"))


def read_notes(folder):
    from zyre.web.pages.notes.base_copy import read_base

    base = read_base(folder / "notes.base")
    return {} if base is None else {"base": base}


def last_round(folder, is_new=False):
    from zyre.web.pages.rounds import Record, read_record, write_record

    if is_new:
        write_record(folder, Record("series", 7, 1000.0, "result.csv", True))
    return {"round": record} if (record := read_record(folder)) else {}


def typed_questions(folder, texts=()):
    from zyre.web.pages.talk.typed_questions import Typed, TypedQuestions, checked_question

    questions = TypedQuestions(folder / "talk.questions")
    for text in texts:
        questions.add(Typed(0, "Title", checked_question(text, "words", [], []), []))
    return questions.by_id


def chat(folder, texts=()):
    from zyre.web.pages.chat.history import History

    with open_page("chat", folder) as page:
        history = History(page)
    history.messages.extend({"text": text} for text in texts)
    history.save()
    return {message["text"]: message for message in history.messages}


def household(folder):
    from zyre.web.site.household.authority import Authority

    authority = Authority(folder)
    authority.issue(["127.0.0.1"])
    return {"fingerprint": authority.fingerprint, **private_key(folder / "authority.pem")}


def upgrade_household(folder):
    shutil.copytree(EARLIER_HOUSEHOLD, folder, dirs_exist_ok=True)
    (folder / "authority.pem").chmod(0o600)  # git keeps no modes
    household(folder)


Site = partial(Format, "data of a site", needs="starlette")
ReadyPage = partial(Format, "data of ready pages", needs="starlette")
Household = partial(Format, "household", may_refuse=True, needs="starlette")

FORMATS = [
    Site(links, links, ("zyre-links.secret",), is_renewed=True),
    Site(link_of_a_subject, link_of_a_subject, ("zyre-purposes.secret",), is_renewed=True, part="purposes"),
    Site(partial(default_group, groups=["CLASS"]), default_group, ("zyre-groups",), part="groups"),
    Site(replace_links, ended_links, ("zyre-history.secret",), touched(70), part="history"),
    Site(partial(edition, is_fresh=True), edition, ("site.edition",), part="edition"),
    Site(partial(lineage, is_fresh=True), lineage, ("zyre-lineage.secret",), part="lineage"),
    Site(site_name, site_name, (".names/*.name",), is_renewed=True, part="name"),
    Site(private_page, private_page, ("diary.private",), is_renewed=True, part="private"),
    ReadyPage(camera, camera, ("camera.page/camera.secret",), is_renewed=True, part="camera"),
    ReadyPage(partial(subtitle_owners, films=12), subtitle_owners, ("*.owners",), touched(35), part="films"),
    ReadyPage(partial(inbox, new_guests=guests), inbox, ("inbox.page/accounts.secret",), touched(100), part="inbox"),
    ReadyPage(partial(door, new_guests=guests), door, ("door.page/*.door",), touched(100), part="door"),
    ReadyPage(partial(door_link, key="first"), door_link, ("door.page/last.link",), part="door_link"),
    ReadyPage(partial(internet_door, new_guests=guests), internet_door, ("*.guests",), touched(100), part="internet"),
    ReadyPage(partial(inbox_copies, new=12), inbox_copies, ("*.copies",), touched(100), part="copies"),
    ReadyPage(partial(inbox_drive, is_new=True), inbox_drive, ("last.drive",), part="drive"),
    ReadyPage(write_notes, read_notes, ("notes.base",), part="notes"),
    ReadyPage(partial(last_round, is_new=True), last_round, ("last.round",), part="round"),
    ReadyPage(partial(result_file, is_new=True), result_file, ("last.result",), part="result"),
    ReadyPage(partial(typed_questions, texts="ABC"), typed_questions, ("*.questions",), touched(100), part="talk"),
    ReadyPage(partial(chat, texts="ABC"), chat, ("chat.page/last.messages",), part="chat"),
    Household(household, household, ("authority.pem",)),
    Household(upgrade_household, household, ("authority.pem",), part="earlier"),
]
