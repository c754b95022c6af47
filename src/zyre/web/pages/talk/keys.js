// The speaker's keyboard, clicker or remote control. The keys are those of the usual presentation programs.
import { find } from "./page.js";
import { isTV } from "./zyre-devices.js";
import { takesKeys } from "./zyre-keys.js";
import { isStage } from "./zyre-kit.js";

/** @typedef {{ turn: (step: number) => void, jump: (index: number) => void, startFilm: () => boolean }} Show */

const FORWARD = ["ArrowRight", "ArrowDown", "PageDown", " ", "Enter", "n", "N"];
const BACKWARD = ["ArrowLeft", "ArrowUp", "PageUp", "Backspace", "p", "P"];
/** A clicker or a remote control has no other key to start a film. */
const STARTS_FILM = ["PageDown", " ", "Enter"];
/** The names that zyre-remote.js gives to the Back key of a remote control. */
const BACK = ["Backspace", "Escape", "BrowserBack", "GoBack"];
/** Milliseconds after which the digits of a slide's number are forgotten. */
const NUMBER_TIMEOUT = 5000;

const root = document.documentElement;

/** Whether the speaker has entered the controls with the arrows of a remote control. */
let isRemote = false;
let number = { digits: "", at: 0 };

/** A clicker sends the place of B or the period on an American keyboard, whichever layout the computer has.
 * @param {KeyboardEvent} event */
const isBlankKey = ({ key, code }) => /^[b.]$/i.test(key) || code === "KeyB" || code === "Period";

/** Ends a blank screen, and returns whether there was one. */
function unblank() {
  const wasBlank = root.classList.contains("is-blank");
  root.classList.remove("is-blank");
  return wasBlank;
}

function leaveControls() {
  isRemote = false;
  root.classList.remove("zyre-remote");
  if (document.activeElement instanceof HTMLElement) document.activeElement.blur();
}

/** Whether the browser or zyre-remote.js handles a key. @param {KeyboardEvent} event */
function isForControls({ key, target }) {
  const isOn = (/** @type {string} */ selector) => target instanceof Element && target.matches(selector);
  if (isOn("input")) return !["PageDown", "PageUp"].includes(key);
  if (key === "ArrowUp" || key === "ArrowDown") {
    // A TV has no Tab key, so these arrows lead to the controls. In a narrow window, they scroll.
    if (isTV()) isRemote = true;
    if (isTV() || !isStage()) return true;
  }
  if (!takesKeys(document.activeElement)) return false; // a faded control has just lost the focus
  if (key.startsWith("Arrow")) return isRemote || isOn("video, table");
  return key === " " || key === "Enter";
}

/** Returns the step of a key, or 0. @param {KeyboardEvent} event */
function stepOf({ key, shiftKey }) {
  if (key === " " && shiftKey) return -1;
  if (key === "Backspace" && isTV()) return 0; // it is Back there
  return Number(FORWARD.includes(key)) - Number(BACKWARD.includes(key));
}

/** Returns whether the key has a meaning for the slides. @param {KeyboardEvent} event @param {Show} show */
function steer(event, { turn, jump, startFilm }) {
  const { key, timeStamp } = event;
  const step = stepOf(event);
  const digits = timeStamp - number.at < NUMBER_TIMEOUT ? number.digits : "";
  const isDigit = /^\d$/.test(key);
  number = { digits: isDigit ? digits + key : "", at: timeStamp };
  if (isDigit) return true;
  if (isBlankKey(event)) root.classList.toggle("is-blank");
  else if ((step || key === "Escape") && unblank()) return true;
  // The start button of a clicker sends F5, which would reload the page.
  else if (key === "F5" && document.fullscreenEnabled) root.requestFullscreen();
  else if (key === "Home") jump(0);
  else if (key === "End") jump(Infinity);
  else if (key === "Enter" && digits) jump(Number(digits) - 1);
  else if (!step) return false;
  else if (!(step > 0 && STARTS_FILM.includes(key) && startFilm())) turn(step);
  return true;
}

/** @param {Show} show @param {import("./slide.js").State} state */
export function followKeys(show, state) {
  // The speaker's phone also ends a blank screen, when it shows something else.
  state.subscribe(
    (_, changes) => changes.some(({ key }) => /^(slide|question|staged|board|(right|open) .*)$/.test(key)) && unblank(),
  );
  addEventListener("pointerdown", () => {
    isRemote = false;
    unblank();
  });
  addEventListener("keydown", (event) => {
    const { key, altKey, ctrlKey, metaKey } = event;
    if (!key || key === "Shift" || altKey || ctrlKey || metaKey || find("dialog[open]")) return;
    if (isRemote && !root.classList.contains("zyre-pointing")) leaveControls(); // they have faded
    if (key === "Tab") isRemote = false;
    const endsRemote = isRemote && BACK.includes(key);
    if (!endsRemote && (isForControls(event) || !steer(event, show))) return;
    event.preventDefault();
    leaveControls();
  });
}
