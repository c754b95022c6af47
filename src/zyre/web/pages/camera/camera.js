// The page of `zyre web camera`: shows the room, and connects the alarm and the sender.
import { connectPanel, drawPanel } from "./alarm-panel.js";
import { OLDEST } from "./alarm-rules.js";
import { fillScreen, seconds } from "./device.js";
import { timeText } from "./history.js";
import { Monitor } from "./monitor.js";
import { enter, find } from "./page.js";
import { Pieces, samplesOf } from "./pieces.js";
import { Sender } from "./sender.js";
import { countAsCamera, countAsPerson, persons } from "./zyre-devices.js";
import { trying, write } from "./zyre-kit.js";
import { reported } from "./zyre-safari.js";

/** Milliseconds between two updates, often enough for the noise meter. */
const UPDATE = 150;

// The secret never leaves this device, so there is no code for it on the page.
const [, key, secret = ""] = /^#?(.*?)(?:\.([a-z2-9]{20}))?$/.exec(location.hash) ?? [];
const room = await enter({ asks: false, key, invites: !secret });
const state = await reported(room.state());
const canvas = /** @type {HTMLCanvasElement} */ (find("canvas"));
const pieces = new Pieces(room, secret);
const monitor = new Monitor();
const sender = new Sender(room, secret, () => monitor.disarm()); // the camera must never wake the room
let takenAt = 0;
let isOutdated = false;

/** @param {Uint8Array<ArrayBuffer>} jpeg @param {() => number} age */
async function showPicture(jpeg, age) {
  const picture = await createImageBitmap(new Blob([jpeg], { type: "image/jpeg" }));
  const { width, height } = picture;
  if (canvas.width !== width || canvas.height !== height) Object.assign(canvas, { width, height });
  canvas.getContext("2d")?.drawImage(picture, 0, 0);
  picture.close();
  takenAt = Date.now() - 1000 * age();
  if (room.online) monitor.onPicture(age()); // the end of the connection is later news than this picture
}

function wantedPictures() {
  if (document.hidden) return monitor.isArmed ? "few" : "none";
  return sender.isOn && !sender.isAiming ? "few" : "all";
}

const wantedSound = () => (sender.isOn || (document.hidden && !monitor.isArmed) ? "none" : "all");

function whyNoPicture() {
  const { hasSource, hasSecret, problem } = state.data;
  if (pieces.hasWrongSecret || (hasSecret && !secret))
    return "This link is not complete. Scan the code on the computer.";
  if (takenAt) return `No picture since ${timeText(takenAt)}.`;
  if (!problem || sender.isOn) return "Waiting for the camera …";
  if (isSecureContext && !hasSource) return `${problem} Tap “Be the camera” on the device that stays in the room.`;
  return `${problem} The terminal of the computer says what to do.`;
}

/** Returns a summary and its explanation. */
function privacy() {
  if (location.protocol === "https:") return ["Encrypted", "Only people with the link can watch."];
  if (!state.data.hasSecret)
    return ["Not encrypted: others in this Wi-Fi could watch", "“zyre web camera” encrypts it."];
  return [
    "Encrypted: a listener in this Wi-Fi gets nothing",
    "That does not stop a device that forges this page. The host's option --encrypt does.",
  ];
}

function update() {
  monitor.update();
  if (sender.isOn) countAsCamera(room);
  else if (monitor.isArmed) countAsPerson(room);
  else if (isOutdated) {
    isOutdated = false;
    location.reload();
  }
  // The clock of the rules may have stood still while the phone slept.
  const isLive = monitor.rules.arrives("picture", seconds()) && Date.now() - takenAt < 1000 * OLDEST;
  const viewers = persons(room).length;
  const [summary, explanation] = privacy();
  write(find("#why"), isLive ? "" : whyNoPicture()); // covers an old picture, which would look like a quiet room
  write(find("#count"), viewers && room.online ? `${viewers} watching` : "");
  write(find("#privacy"), summary);
  write(find("#promise"), explanation);
  find("#live").hidden = !isLive;
  find("#send").hidden = !sender.isOn && (state.data.hasSource || !isSecureContext);
  drawPanel(monitor);
  sender.draw(isLive, viewers);
}

connectPanel(monitor);
monitor.armAfterReload();
find("#whole").onclick = () => fillScreen(find("#view"));
find("#send").onclick = trying(() => sender.toggle());
// After a reload, the browser may allow no sound until the next tap. Pieces arrive without the reload, too.
addEventListener("zyre-reload", (event) => {
  event.preventDefault();
  isOutdated = true;
});
pieces.follow("picture", wantedPictures, showPicture);
pieces.follow("sound", wantedSound, (bytes, age) => monitor.onSound(samplesOf(bytes), age()));
for (const type of ["click", "visibilitychange"]) document.addEventListener(type, update);
setInterval(update, UPDATE);
update();
