"""Photos go home by themselves: python examples/wishes/home.py

A phone sends photos to ``zyre web inbox`` on the laptop, and ``zyre share`` carries that folder to the computer at
home. That one sleeps while ten photos arrive. When it wakes up it has them all, and rclone copies them to a cloud
folder.
"""

import hashlib

from demo import Demo
from drawing import album, photo

PHOTOS = 10


def digests(folder):
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in sorted(folder.glob("*.jpg"))}


def main():
    with Demo(__doc__) as demo:
        camera, laptop, home, cloud = (demo.new_folder(name) for name in ("phone", "laptop", "home", "cloud"))
        for text in ("At the airport", *(f"Beach {number + 1}" for number in range(PHOTOS))):
            photo(text).save(camera / f"{text}.jpg")
        first, *others = sorted(camera.iterdir())
        inbox = demo.zyre("web", "inbox", laptop)
        _, server = (demo.zyre("share", folder, "photos") for folder in (laptop, home))
        phone = demo.open(inbox.url, name="Mia")
        phone.choose(first)
        demo.wait((home / "Mia" / first.name).exists)
        server.sleep()
        demo.say(f"One photo is at home. That computer sleeps, and the phone sends {PHOTOS} more.")
        phone.choose(*others)
        phone.says(f"On the computer: {PHOTOS} files")
        before = len(digests(home / "Mia"))
        server.wake()
        demo.wait(lambda: len(digests(home / "Mia")) > PHOTOS)
        demo.tool("rclone copy --exclude '.zyre-*' --exclude '.zyre-*/**'", home, cloud)
        demo.end(
            f"All {PHOTOS} photos went to the cloud when the computer at home was awake again.",
            {"The phone": phone, "The cloud": album(cloud / "Mia")},
            phone=digests(camera), cloud=digests(cloud / "Mia"), before=before,
        )  # fmt: skip


if __name__ == "__main__":
    main()
