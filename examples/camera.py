"""A camera, a viewer and a slow detector: python examples/camera.py send [FILM] | view | detect

Start each in a terminal of its own, on one computer or on several. They need `pip install opencv-python`.
"""

import sys
import time
from contextlib import suppress

import cv2

import zyre

role = sys.argv[1] if sys.argv[1:2] in (["send"], ["view"], ["detect"]) else sys.exit(__doc__)
with suppress(KeyboardInterrupt), zyre.Node(role) as node:
    if role == "send":
        camera = cv2.VideoCapture(sys.argv[2] if sys.argv[2:] else 0)
        period = 1 / (camera.get(cv2.CAP_PROP_FPS) or 30)
        frames = node.group("camera", live=True)  # never wait: a slow reader gets the newest frame
        due = time.monotonic()
        while (image := camera.read()[1]) is not None:
            frames.shout({"time": time.time(), "image": image})
            due += period
            time.sleep(max(0, due - time.monotonic()))  # play a film at its own speed
        sys.exit(0 if camera.isOpened() else "cannot open the camera or film")

    node.join("camera")
    for event in node.stream().of(zyre.Shout):
        frame = event.unpack(copy=False)
        if role == "view":
            cv2.imshow("camera (q quits)", frame["image"])
            if cv2.waitKey(1) == ord("q"):
                break
        else:
            age = time.time() - frame["time"]  # between computers, this includes the difference of their clocks
            *_, spot = cv2.minMaxLoc(cv2.cvtColor(frame["image"], cv2.COLOR_BGR2GRAY))
            time.sleep(0.1)  # your model runs here
            skipped = node.statistics().skipped.get("camera", 0)
            print(f"brightest at {spot}, {age * 1000:.0f} ms old, {skipped} skipped", flush=True)
