// Spatial navigation: the arrows, OK and Back of a TV's remote control, or of a keyboard. zyre-stage.js loads it.
//
// A focused control is always visible: when the controls of a stage fade, they lose the focus, and the next key only
// brings them back. The focus gets to a control that changes something only by an arrow, or by the page's own choice.
import { isTV } from "./zyre-devices.js";
import { NAVIGATING, reveal } from "./zyre-reveal.js";

/** @typedef {{ start: number, end: number, from: number, to: number }} Span a box along a direction, and across it */
/** @typedef {typeof handleKey} KeyHandler */

const CONTROLS = "a[href], button, input, select, textarea, summary, [tabindex], video[controls], audio[controls]";
/** Elements that browsers activate at Enter by themselves. */
const TAKES_ENTER = "a[href], button, select, textarea, summary, input:not([type=checkbox], [type=radio])";
/** Elements that need the left and right arrow, and have no caret that could reach an end. */
const SLIDERS = "[type=range], [type=number], [type=date], [type=time], [role=slider], video, audio";
/** The parts of a stage that fade while it is not in use. */
const FADING = "header, header > *, .zyre-control, .zyre-controls";
/** The focus never begins within these, because one press of OK could vote, remove something or start a download. */
const RISKY = `${FADING}, .zyre-risky, .bar, .options, .answers, details`;
/** The standard names of keys, by their codes. Many TVs send only a code, or a name of their own.
 * @type {Record<number, string>} */
const KEY_NAMES = {
  4: "GoBack", // Android
  8: "Backspace",
  13: "Enter",
  19: "MediaPause",
  27: "Escape",
  37: "ArrowLeft",
  38: "ArrowUp",
  39: "ArrowRight",
  40: "ArrowDown",
  166: "BrowserBack",
  179: "MediaPlayPause",
  412: "MediaRewind",
  413: "MediaStop",
  415: "MediaPlay",
  417: "MediaFastForward",
  461: "GoBack", // webOS
  10009: "GoBack", // Tizen
  10252: "MediaPlayPause", // Tizen
};
/** Keyboards use only codes below this one, so the name of a higher code is the invention of a TV. */
const FIRST_CODE_OF_TVS = 256;
/** Pixels by which neighbours may overlap. */
const OVERLAP = 4;
/** How much an offset across the direction counts. Up and down prefer the next row; left and right stay in theirs. */
const OFFSET_WEIGHT = { vertical: 0.4, horizontal: 20 };

const root = document.documentElement;

/** The element that had the focus last, and its place. @type {{ element: HTMLElement, box: DOMRect } | undefined} */
let last;
/** The control that we have focused before any key. It gives way if a better one appears. @type {Element | undefined} */
let offered;
/** Whether a mouse or a finger was used. The page then needs no focus before the next key. */
let hasPointer = false;
/** Whether the controls have faded once. From then on, only a key or the page shows them again. */
let hasFaded = false;

const openDialog = () =>
  /** @type {HTMLDialogElement | undefined} */ (
    document.activeElement?.closest("dialog[open]") ?? [...document.querySelectorAll("dialog[open]")].pop()
  );

/** A field that a label stands for may be only a pixel wide. @param {Element} element */
const boxOf = (element) => (element.closest("label") ?? element).getBoundingClientRect();

/** Controls that have faded out on a stage count, because a key shows them. @param {Element} element */
function isUsable(element) {
  const isFolded = element.closest("details:not([open])") && !element.closest("summary");
  if (isFolded || element.matches(":disabled, [inert], [inert] *") || !element.getClientRects().length) return false;
  return getComputedStyle(element).visibility === "visible";
}

/** @param {string} selector @returns {HTMLElement[]} */
function usable(selector) {
  const scope = openDialog() ?? document.fullscreenElement ?? document;
  return /** @type {HTMLElement[]} */ ([...scope.querySelectorAll(selector)]).filter(isUsable);
}

const controls = () => usable(CONTROLS).filter((element) => element.tabIndex >= 0);

function focused() {
  const element = document.activeElement;
  const isControl = element instanceof HTMLElement && element.matches(CONTROLS) && !element.matches("dialog");
  return isControl && isUsable(element) ? element : undefined;
}

/** @param {Element} element */
function isFaded(element) {
  if (root.classList.contains("zyre-pointing")) return false;
  for (let part = element.closest(FADING); part; part = part.parentElement?.closest(FADING) ?? null) {
    if (getComputedStyle(part).opacity === "0") return true;
  }
  return false;
}

/** @param {Element} element */
function isOnScreen(element) {
  const { top, bottom, left, right } = boxOf(element);
  return bottom > 0 && top < innerHeight && right > 0 && left < innerWidth;
}

/** Returns the bar or header around an element, if it stays in place while the page scrolls.
 * @param {Element | null} element @returns {Element | null} */
function pinnedAround(element) {
  if (!element || element.matches("dialog")) return null;
  return /fixed|sticky/.test(getComputedStyle(element).position) ? element : pinnedAround(element.parentElement);
}

/** Turns a box so that the key's direction is that of rising numbers. @param {DOMRect} box @param {string} key */
function spanOf({ left, right, top, bottom }, key) {
  if (key === "ArrowRight") return { start: left, end: right, from: top, to: bottom };
  if (key === "ArrowLeft") return { start: -right, end: -left, from: top, to: bottom };
  if (key === "ArrowDown") return { start: top, end: bottom, from: left, to: right };
  return { start: -bottom, end: -top, from: left, to: right };
}

/** Returns Infinity if `there` is not ahead. @param {Span} here @param {Span} there @param {number} weight */
function distance(here, there, weight) {
  const gap = there.start - here.end;
  const offset = Math.max(there.from - here.to, here.from - there.to);
  // A button may lie on top of a tile, and a bar on top of a list.
  const liesOnTop = offset < 0 && there.start > here.start && there.start + there.end > here.start + here.end;
  if (gap < -OVERLAP && !liesOnTop) return Infinity;
  const offCentre = Math.abs(there.from + there.to - here.from - here.to) / 2;
  return Math.max(gap, 0) + weight * Math.max(offset + OVERLAP, 0) + offCentre / 100;
}

/** @param {HTMLElement[]} elements @param {(box: DOMRect) => number} measure */
function nearest(elements, measure) {
  const distances = elements.map((element) => measure(boxOf(element)));
  const shortest = distances.reduce((one, other) => Math.min(one, other), Infinity);
  return shortest < Infinity ? elements[distances.indexOf(shortest)] : undefined;
}

/** @param {string} key */
const isVertical = (key) => key === "ArrowUp" || key === "ArrowDown";

/** @param {HTMLElement} element @param {string} key */
function neighbour(element, key) {
  const here = spanOf(boxOf(element), key);
  const weight = isVertical(key) ? OFFSET_WEIGHT.vertical : OFFSET_WEIGHT.horizontal;
  /** @param {HTMLElement[]} elements */
  const nearestOf = (elements) => nearest(elements, (box) => distance(here, spanOf(box, key), weight));
  const others = controls().filter((other) => other !== element);
  const layer = pinnedAround(element);
  const next = nearestOf(layer ? others.filter(isOnScreen) : others) ?? nearestOf(others);
  if (!next || !isVertical(key) || pinnedAround(next) === layer) return next;
  // A list continues behind a pinned bar, which must not catch the focus on its way.
  return nearestOf(others.filter((other) => pinnedAround(other) === layer)) ?? next;
}

/** Returns the control for a focus that has no place. That is its last one, or else the nearest harmless one. Without a
 * last one, the page chooses with `autofocus`. The header's buttons, such as "Invite", are harmless on any page. */
function startingPoint() {
  const all = controls();
  if (last && all.includes(last.element)) return last.element;
  const preferred = all.find((element) => element.hasAttribute("autofocus"));
  // A page without a stage has not marked its risky controls.
  const hasMarks = root.classList.contains("zyre-stage") || !isTV();
  const harmless = hasMarks ? all.filter((element) => !element.closest(RISKY) && isOnScreen(element)) : [];
  const box = last?.box;
  const near = box && nearest(harmless, ({ x, y }) => Math.hypot(x - box.x, y - box.y));
  return near ?? preferred ?? harmless[0] ?? all.find((element) => element.matches("header button:not(.me), dialog *"));
}

function rememberFocus() {
  const element = focused();
  if (element && element !== offered) last = { element, box: boxOf(element) };
}

/** @param {HTMLElement} element */
function focus(element) {
  element.focus({ preventScroll: true });
  if (!pinnedAround(element) || !isOnScreen(element)) element.scrollIntoView({ block: "nearest", inline: "nearest" });
  rememberFocus();
}

/** Whether the arrow moves a caret or a slider. @param {HTMLElement} element @param {string} key */
function needsArrow(element, key) {
  if (element.isContentEditable) return true;
  if (element.matches(SLIDERS)) return !isVertical(key);
  if (!(element instanceof HTMLInputElement || element instanceof HTMLTextAreaElement)) return false;
  const { selectionStart, selectionEnd, value } = element;
  if (isVertical(key) && element instanceof HTMLInputElement) return false;
  if (selectionStart === null) return element.type === "email" && value !== ""; // it does not tell its caret
  const towardsStart = getComputedStyle(element).direction === "rtl" ? "ArrowRight" : "ArrowLeft";
  return key === "ArrowUp" || key === towardsStart ? selectionEnd !== 0 : selectionStart < value.length;
}

/** @param {string} key */
function move(key) {
  const element = focused();
  if (element && needsArrow(element, key)) return false;
  root.classList.add("zyre-remote");
  const next = element ? neighbour(element, key) : startingPoint();
  if (next) focus(next);
  // Beyond the last control, the browser scrolls to the remaining text. But it must not change a choice.
  return Boolean(next || element?.matches("select, input"));
}

/** @param {boolean} isHeld whether the key is still down from an earlier press, which was meant for another control */
function activate(isHeld) {
  const element = focused();
  if (!element) return move("Enter");
  if (element.matches(":read-write")) return false;
  if (isHeld) return true;
  if (element.matches(TAKES_ENTER)) return false;
  element.click();
  return true;
}

/** @param {string} key @param {boolean} isHeld see `activate` */
function goBack(key, isHeld) {
  const isTyping = focused()?.matches(":read-write");
  if (key === "Backspace" && isTyping) return false;
  if (isHeld) return true; // or a long press would close the dialog, then the film, then the page
  const dialog = openDialog();
  if (dialog) {
    if (key === "Escape") return false; // the browser closes it
    if (dialog.dispatchEvent(new Event("cancel", { cancelable: true }))) dialog.close();
    return true;
  }
  const [button] = usable("[data-back]");
  // At a laptop, Escape or Backspace must not end a talk or the music. At the first page, a TV closes its browser.
  const leaves = (isTV() || !["Escape", "Backspace"].includes(key)) && history.length > 1;
  const shrinks = document.fullscreenElement && (isTV() || key !== "Backspace");
  if (button) button.click();
  else if (shrinks) document.exitFullscreen();
  else if (leaves) history.back();
  return Boolean(button || shrinks || leaves);
}

/** Handles a key that the page has not used. Returns whether it had an effect. @param {KeyboardEvent} event */
export function handleKey({ key, repeat, altKey, ctrlKey, metaKey, shiftKey, isComposing }) {
  if (altKey || ctrlKey || metaKey || shiftKey || isComposing) return false;
  if (key.startsWith("Arrow")) return move(key);
  if (key === "Enter") return activate(repeat);
  return ["Escape", "Backspace", "BrowserBack", "GoBack"].includes(key) && goBack(key, repeat);
}

/** Gives a key its standard name before the page sees it. @param {KeyboardEvent} event */
function nameKey(event) {
  const { key, keyCode } = event;
  const lacksName = !key || key === "Unidentified" || keyCode >= FIRST_CODE_OF_TVS;
  if (lacksName && KEY_NAMES[keyCode]) Object.defineProperty(event, "key", { value: KEY_NAMES[keyCode] });
}

/** Gives a shelf, or a stage with an `autofocus`, a focus before the first key, so that OK does something at once. */
function offerFocus() {
  const isWanted = root.matches(".zyre-stage") && (root.matches(".zyre-remote") || !hasPointer);
  if (!isWanted || document.body.matches(".entering") || openDialog()) return;
  const next = startingPoint();
  if (!next || next === focused() || !(root.matches(".zyre-scrolls") || next.hasAttribute("autofocus"))) return;
  if (hasFaded && isFaded(next)) return;
  root.classList.add("zyre-remote");
  offered = next;
  next.focus({ preventScroll: true });
}

/** A remote control has no other way to get the focus back after its element was removed, hidden or disabled. */
function keepFocus() {
  const element = focused();
  if (element && element !== offered) return rememberFocus();
  if (!last) return offerFocus();
  const next = root.classList.contains("zyre-remote") && startingPoint();
  if (next) focus(next);
}

/** @param {TransitionEvent} event */
function dropFadedFocus({ propertyName }) {
  if (propertyName !== "opacity") return;
  const element = focused();
  if (element && isFaded(element) && !element.matches(":read-write")) {
    element.blur();
    last = offered = undefined;
    hasFaded = true;
  }
  keepFocus();
}

function showFocus() {
  const element = focused();
  rememberFocus();
  if (element && isFaded(element)) reveal(NAVIGATING);
}

/** @param {Event} event */
function acceptOffer({ type }) {
  offered = undefined;
  if (type === "keydown") return rememberFocus();
  hasPointer = true;
  root.classList.remove("zyre-remote");
}

let frame = 0;
function planFocus() {
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(keepFocus);
}

const attributeFilter = ["hidden", "disabled", "open", "class", "autofocus"];
new MutationObserver(planFocus).observe(document.body, { subtree: true, childList: true, attributeFilter });
addEventListener("fullscreenchange", planFocus);
addEventListener("transitionend", dropFadedFocus);
addEventListener("focusin", showFocus);
addEventListener("keydown", nameKey, true);
for (const type of ["keydown", "pointerdown", "wheel"])
  addEventListener(type, acceptOffer, { capture: true, passive: true });
planFocus();
