"""The functions of a page return values, and get their arguments as they always did."""

import pytest

from tests.pages.host import Guest, Host

PROGRAM = """
import dataclasses, datetime

@dataclasses.dataclass
class Booking:
    day: datetime.date
    price: float

def start(page):
    @page.call
    def book(guest, price: float, nights: int = 1):
        return [Booking(datetime.date(2030, 1, 2), price)] * nights

    @page.call
    def unchecked(guest, booking: Booking):
        return booking["day"]
"""


@pytest.mark.slow
def test_a_page_gets_dataclasses_as_json(tmp_path, port):
    (tmp_path / "index.html").write_text("<h1>Hotel</h1>")
    (tmp_path / "program.py").write_text(PROGRAM)
    with Host("--add", tmp_path, "--only", "none", port=port) as host, Guest(host.url) as guest:
        assert guest.call("book", price=5) == [{"day": "2030-01-02", "price": 5.0}]
        assert "price must be of the type float" in guest.post("book", price="5").text
        assert "nights must be of the type int" in guest.post("book", price=5, nights=1.5).text
        assert guest.call("unchecked", booking={"day": "soon"}) == "soon"
