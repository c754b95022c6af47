// Parts that several ready pages use. They are no interface for other pages, and may change.
import { STAGE } from "./zyre-devices.js";
import { explain, make } from "./page.js";
import { actsOn, hasSettled } from "./zyre-taps.js";

export { addKeyOnClick, realHash } from "./zyre-alias.js";
export { showCodes } from "./zyre-invite.js";
export { recognize } from "./zyre-refusals.js";
export { sendFiles } from "./zyre-sending.js";
export { fillStage, isStage, Stage, useStage } from "./zyre-stage.js";
export { useKeptLanguages } from "./zyre-switch.js";
export { actsOn, hasSettled };
export { borrowTexts, isWrittenAlike, partsOf } from "./zyre-texts.js";

export const counted = (number, noun) => `${number.toLocaleString("en")} ${noun}${number === 1 ? "" : "s"}`;
export const sleep = (seconds) => new Promise((resolve) => setTimeout(resolve, seconds * 1000));
export const byName = new Intl.Collator(undefined, { numeric: true }).compare;

/** Sets a text only if it differs, so that screen readers do not repeat it. */
export const write = (element, text) => element.textContent !== `${text}` && (element.textContent = text);

/** Returns 3:07 or 1:03:07. */
export const clockText = (seconds) =>
  new Date(1000 * Math.max(0, Math.floor(seconds))).toISOString().slice(11, 19).replace(/^0(0:0?)?/, "");

/** Whether this is a projector or a laptop, at which a whole room may look. */
export const stage = matchMedia(STAGE);

let toasts;

/** Shows a message at the lower edge. With an `action`, it has a button for ten seconds. */
export function toast(text, label, action) {
  const button = label ? [make("button", { onclick: () => (element.remove(), action()) }, label)] : [];
  if (label) actsOn(button[0], "");
  const element = make("div", { className: "toast" }, make("bdi", {}, text), ...button);
  document.querySelector(".progress.closes")?.click(); // it has the same place
  toasts ??= make("div", { className: "toasts", role: "status" });
  const parent = document.querySelector("dialog[open]") ?? document.querySelector("main"); // all else is behind a dialog
  if (toasts.parentNode !== parent) parent.append(toasts);
  toasts.prepend(element); // above the earlier ones, which stay in their place
  setTimeout(() => (element.style.visibility = "hidden"), 10_000);
  setTimeout(() => [...toasts.children].every(({ style }) => style.visibility) && toasts.replaceChildren(), 10_001);
}
addEventListener("close", () => toasts && document.querySelector("main").append(toasts), true);

/** Returns a function for a button. If `action` fails, people read why. */
export const trying = (action) => async (...values) => {
  try {
    return await action(...values);
  } catch (error) {
    toast(explain(error));
  }
};

// -- Nothing moves under a finger ---------------------------------------------------------------------------------------

const CALM = 3000; // ms after the last touch
const calmed = new Set();
let touchedAt = -Infinity, isDown = false, timer;

export const isCalm = () => !isDown && performance.now() - touchedAt >= CALM;
const touched = ({ type }) => {
  if (type.startsWith("pointer")) isDown = type === "pointerdown";
  touchedAt = performance.now();
  clearTimeout(timer);
  timer = setTimeout(() => calmed.forEach((draw) => draw()), CALM + 20);
};
for (const type of ["pointerdown", "pointerup", "pointercancel", "touchmove", "wheel", "keydown"]) {
  addEventListener(type, touched, { capture: true, passive: true });
}

/** Returns a function that arranges items with an `id`. While people touch the page, each item keeps its place: new
 * ones are put at the end, and removed ones stay with `isGone`. `draw` is called when the hands are off. */
export function steady(draw) {
  let shown = [];
  calmed.add(draw);
  return (items, isForced) => {
    if (isForced || isCalm()) return (shown = items);
    const now = new Map(items.map((item) => [item.id, item])), known = new Set(shown.map(({ id }) => id));
    return (shown = [...shown.map((item) => now.get(item.id) ?? { ...item, isGone: true }), ...items.filter(({ id }) => !known.has(id))]);
  };
}

/** Calls `turn` with 1 or -1 after a swipe over an element. */
export function onSwipe(element, turn) {
  let start;
  element.addEventListener("touchstart", ({ touches }) => (start = touches.length === 1 && visualViewport.scale < 1.1 && touches[0]), { passive: true });
  element.addEventListener("touchend", ({ changedTouches: [end] }) => {
    const across = end.clientX - start.clientX;
    if (Math.abs(across) > Math.max(50, Math.abs(end.clientY - start.clientY))) turn(across < 0 ? 1 : -1);
  });
}
