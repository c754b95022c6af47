"""A film goes on when its computer dies: python examples/wishes/films.py

Two computers in the car run ``zyre web films``, and three tablets watch from the first. Then it is killed. The tablets
continue from the other one, each at its own place.
"""

from demo import TABLET, Demo

CHILDREN = {"Mia": 60, "Ben": 600, "Zoe": 1500}  # the second at which each one is
VIDEO = "document.querySelector('video')"


def make_film(demo, path):
    """Half an hour, with a clock in the picture that repeats."""
    scene = demo.folder / "scene.mp4"
    sources = "-f lavfi -i testsrc2=size=480x270:rate=12 -f lavfi -i sine"
    demo.tool(f"ffmpeg -y {sources} -t 10 -g 24 -pix_fmt yuv420p -c:v libx264 -preset ultrafast", scene)
    demo.tool("ffmpeg -y -stream_loop 179 -i", scene, "-c copy -movflags +faststart", path)


def main():
    with Demo(__doc__) as demo:
        disks = demo.new_folder("front"), demo.new_folder("boot")
        make_film(demo, disks[0] / "The long way.mp4")
        (disks[1] / "The long way.mp4").hardlink_to(disks[0] / "The long way.mp4")
        front, boot = (demo.zyre("web", "films", disk) for disk in disks)
        spare = boot.url.partition("#")[0]
        boot.printed("enter")  # the computers have met
        tablets = {name: demo.open(front.url, TABLET) for name in CHILDREN}
        for name, tablet in tablets.items():
            tablet.tap("The long way")
            tablet.until(f"{VIDEO}.currentTime > 0")
            tablet.run(f"{VIDEO}.currentTime = {CHILDREN[name]}")
            tablet.until(f"{VIDEO}.currentTime > {CHILDREN[name] + 1}")
        front.kill()
        demo.say("The computer in front is dead.")
        for name, tablet in tablets.items():
            tablet.until(f"{VIDEO}.src.startsWith({spare!r})")
            tablet.until(f"{VIDEO}.readyState > 2 && !{VIDEO}.paused && {VIDEO}.currentTime > {CHILDREN[name] + 3}")
        places = {name: tablet.run(f"{VIDEO}.currentTime") for name, tablet in tablets.items()}
        demo.end("The computer with the film died, and the film went on for all three.", tablets, places=places)


if __name__ == "__main__":
    main()
