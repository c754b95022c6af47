"""Only the parents see the hotel room, and what they see is live: python examples/wishes/room.py

A recorder in the network finds no picture of ``zyre web camera``. When the Wi-Fi fails, the phone does not show a
frozen picture, and the first one after that is new. Needs Linux.
"""

import time

from demo import Demo, shot

CAMERA = ("--format", "lavfi", "testsrc=size=480x360:rate=12")
#: ffmpeg writes this into each JPEG.
MARK = b"Lavc"
#: Notes the number of each picture that the page gets.
NOTES = """window.numbers = [], window.send = fetch, window.fetch = (url, options) => {
    const last = Number(new URL(url, location).searchParams.get("last"));
    if (last && last !== numbers.at(-1)) numbers.push(last);
    return send(url, options);
}"""


def main():
    with Demo(__doc__, has_cables=True) as demo:
        # The camera on a home page is not encrypted, which shows that the recorder works.
        demo.tool(f"ffmpeg -y -f lavfi -i {CAMERA[2]} -t 5", film := demo.folder / "room.avi")
        computers = demo.zyre("web", "--only", "camera,chat", "--camera", film), demo.zyre("web", "camera", *CAMERA)
        phone, found = demo.open("about:blank"), []
        for number, url in enumerate((computers[0].url.replace("/#", "/camera/#"), computers[1].url)):
            phone.go(url)
            phone.says("Live")
            found.append(demo.record(number, 1 << 18).count(MARK))
            demo.say(f"A recorder finds {found[-1]} pictures {'with' if number else 'without'} encryption.")
        computers[0].press_ctrl_c()
        phone.run(NOTES)
        phone.until("numbers.length > 2")
        with demo.cut_wifi():
            demo.say("The phone loses the Wi-Fi for some seconds.")
            phone.says("No picture since")
            during, count = shot(phone), phone.run("numbers.length")
            time.sleep(2)
        phone.until(f"numbers.length > {count + 3}")
        phone.says("Live")
        numbers = phone.run(f"numbers.slice({count - 1}, {count + 3})")
        sentence = "Only the phone could see the room, and after the interruption it skipped all old pictures."
        demo.end(sentence, {"Without Wi-Fi": during, "Later": phone}, found=found, numbers=numbers)


if __name__ == "__main__":
    main()
