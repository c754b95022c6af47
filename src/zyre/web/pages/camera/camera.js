// The page of `zyre web camera`: shows the room, and connects the alarm and the sender.
import { connectPanel, drawPanel } from "./alarm-panel.js";
import { OLDEST } from "./alarm-rules.js";
import { fillScreen, seconds } from "./device.js";
import { timeText } from "./history.js";
import { Monitor } from "./monitor.js";
import { enter, explain, find, t } from "./page.js";
import { Pieces, samplesOf } from "./pieces.js";
import { Sender } from "./sender.js";
import { countAsCamera, countAsPerson, persons } from "./zyre-devices.js";
import { realHash, trying, write } from "./zyre-kit.js";
import { reported } from "./zyre-safari.js";

/** Milliseconds between two updates, often enough for the noise meter. */
const UPDATE = 150;

// The secret never leaves this device, so there is no code for it on the page.
const [, key, secret = ""] = /^#?(.*?)(?:\.([a-z2-9]{20}))?$/.exec(realHash()) ?? [];
const room = await enter({ asks: false, key, invites: !secret });
const state = await reported(room.state());
const canvas = /** @type {HTMLCanvasElement} */ (find("canvas"));
const pieces = new Pieces(room, secret);
const monitor = new Monitor();
const sender = new Sender(room, secret, () => monitor.disarm()); // the camera must never wake the room
let takenAt = 0;
let isOutdated = false;
let reloadTimer = 0;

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
  if (pieces.hasWrongSecret || (hasSecret && !secret)) return t("link-incomplete");
  if (takenAt) return t("no-picture-since", { time: timeText(takenAt) });
  if (!problem || sender.isOn) return t("waiting");
  return `${explain(problem)} ${t(isSecureContext && !hasSource ? "remedy-phone" : "remedy-terminal")}`;
}

/** Returns a summary and its explanation. */
function privacy() {
  if (location.protocol === "https:") return [t("encrypted"), t("encrypted-more")];
  if (!state.data.hasSecret) return [t("open"), t("open-more", { command: "zyre web camera" })];
  return [t("sealed"), t("sealed-more", { option: "--encrypt" })];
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
  write(find("#count"), viewers && room.online ? t("watching", { count: viewers }) : "");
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
  reloadTimer = window.setTimeout(() => {
    isOutdated = true;
  });
});
// This follows the switch's "zyre-reload" at once. It needs no later reload either: `update` writes all texts.
addEventListener("zyre-language", () => clearTimeout(reloadTimer));
pieces.follow("picture", wantedPictures, showPicture);
pieces.follow("sound", wantedSound, (bytes, age) => monitor.onSound(samplesOf(bytes), age()));
for (const type of ["click", "visibilitychange"]) document.addEventListener(type, update);
setInterval(update, UPDATE);
update();
