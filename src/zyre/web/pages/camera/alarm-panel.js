// The controls of the alarm, and the sentences that say whether it can warn.
import { obeysSilentSwitch, seconds } from "./device.js";
import { each, find, make, remembered, t } from "./page.js";
import { actsOn, write } from "./zyre-kit.js";

/** @typedef {import("./monitor.js").Monitor} Monitor */

const LIMIT = "zyre-camera-limit";
/** Seconds after the start of the page in which missing sound may still be on its way. */
const FIRST_SOUND = 2;
let connectedAt = Infinity;

/** Returns the reason why no alarm would sound, if there is one. @param {Monitor} monitor */
function whyNotReady({ isArmed, canSound, cause, rules }) {
  if (!isArmed) return t("unready-off");
  if (!canSound) return t("unready-blocked");
  if (!cause && !rules.arrives("picture", seconds())) return t("unready-no-picture");
  return "";
}

/** @param {Monitor} monitor */
function warnings({ isArmed, awake, rules, noise, limit }) {
  const now = seconds();
  const hasSound = rules.arrives("sound", now);
  const found = [];
  if (rules.arrives("picture", now) && !hasSound && now - connectedAt > FIRST_SOUND) {
    found.push(t("warn-no-sound"));
  }
  if (!isArmed) return found;
  if (hasSound && noise.seemsMuted) found.push(t("warn-muted"));
  if (limit >= Number(find("#limit").max)) found.push(t("warn-mark"));
  if (rules.isSnoozing(now)) found.push(t("warn-snooze"));
  if (obeysSilentSwitch()) found.push(t("warn-silent-mode"));
  if (!awake.holds) found.push(t("warn-lock"));
  return found;
}

/** @param {Monitor} monitor */
function drawAlarm({ cause }) {
  const begins = cause && find("#alarm").hidden;
  find("#alarm").hidden = !cause;
  document.body.classList.toggle("rings", Boolean(cause));
  write(find("#cause"), cause ? t(`alarm-${cause}`) : "");
  write(find("title"), cause ? t(`alarm-${cause}`) : t("title"));
  actsOn(find("#stop"), Boolean(cause)); // a tap that was meant for the picture must not end an unheard alarm
  if (!begins) return;
  find("dialog[open]")?.close(); // the list of languages would cover the alarm and its button
  find("#stop").focus(); // also scrolls to it
}

/** @param {Monitor} monitor */
function drawMeter({ rules, noise, limit }) {
  const level = rules.arrives("sound", seconds()) && rules.arrives("picture", seconds()) ? noise.level : 0;
  const meter = find("#meter");
  meter.setAttribute("aria-valuenow", level);
  meter.style.setProperty("--level", `${level}%`);
  meter.classList.toggle("loud", level > limit);
}

/** @param {Monitor} monitor */
export function drawPanel(monitor) {
  const { isArmed, isListening, canSound } = monitor;
  const reason = whyNotReady(monitor);
  drawAlarm(monitor);
  drawMeter(monitor);
  write(find("#readiness"), reason || t("ready"));
  find("#readiness").classList.toggle("ready", !reason);
  each(find("#warnings"), warnings(monitor), (text) => make("li", {}, text));
  each(find("#history"), monitor.history.lines, (text) => make("li", {}, text));
  write(find("#live"), canSound ? t("live") : t(isArmed ? "live-blocked" : "live-off"));
  write(find("#sound"), isListening ? t("sound-off") : t("sound-on"));
  write(find("#arm"), isArmed ? t("alarm-off") : t("alarm-only"));
  actsOn(find("#arm"), isArmed); // a double tap must not leave the alarm off
  actsOn(find("#sound"), isListening);
  find("#sound").classList.toggle("main", !isArmed);
}

/** @param {Monitor} monitor */
export function connectPanel(monitor) {
  connectedAt = seconds();
  const slider = find("#limit");
  slider.value = remembered(LIMIT) || slider.defaultValue;
  monitor.limit = slider.valueAsNumber;
  slider.oninput = () => {
    monitor.limit = slider.valueAsNumber;
    remembered(LIMIT, slider.value);
  };
  find("#sound").onclick = () => {
    monitor.arm();
    monitor.isListening = !monitor.isListening;
  };
  find("#try").onclick = () => {
    monitor.arm(); // after a successful trial, people rely on the alarm
    monitor.rules.startTrial(seconds());
  };
  find("#arm").onclick = () => (monitor.isArmed ? monitor.disarm() : monitor.arm());
  find("#stop").onclick = () => monitor.rules.stop(seconds());
  for (const hint of ["#readiness", "#live"]) find(hint).onclick = () => monitor.arm();
}
