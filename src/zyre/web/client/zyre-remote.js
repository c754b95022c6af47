// Spatial navigation: the arrows, OK and Back of a TV's remote control, or of a keyboard. zyre-stage.js loads it.

/** @typedef {{ start: number, end: number, from: number, to: number }} Span a box along a direction, and across it */
/** @typedef {typeof handleKey} KeyHandler */

const CONTROLS = "a[href], button, input, select, textarea, summary, [tabindex], video[controls], audio[controls]";
/** Elements that browsers activate at Enter by themselves. */
const TAKES_ENTER = "a[href], button, select, textarea, summary, input:not([type=checkbox], [type=radio])";
/** Elements that need the left and right arrow, and have no caret that could reach an end. */
const SLIDERS = "[type=range], [type=number], [type=date], [type=time], [role=slider], video, audio";
/** The key codes of Back on TVs with webOS and with Tizen. */
const BACK_CODES = [461, 10009];
/** Pixels by which neighbours may overlap. */
const OVERLAP = 4;
/** How much an offset across the direction counts. Up and down prefer the next row; left and right stay in theirs. */
const OFFSET_WEIGHT = { vertical: 0.4, horizontal: 20 };

const root = document.documentElement;

/** The element that had the focus last, and its place. @type {{ element: HTMLElement, box: DOMRect } | undefined} */
let last;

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

/** Returns the control for a focus that has no place: the nearest to its last one, or the first of the content. */
function startingPoint() {
  const all = controls();
  if (last && all.includes(last.element)) return last.element;
  const content = all.filter((element) => !element.closest("header") && isOnScreen(element));
  const preferred = content.find((element) => element.hasAttribute("autofocus"));
  const box = last?.box;
  const near = box && nearest(content, ({ x, y }) => Math.hypot(x - box.x, y - box.y));
  return near ?? preferred ?? content[0] ?? all[0];
}

function rememberFocus() {
  const element = focused();
  if (element) last = { element, box: boxOf(element) };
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

function activate() {
  const element = focused();
  if (!element || element.matches(TAKES_ENTER) || element.isContentEditable) return false;
  element.click();
  return true;
}

/** @param {KeyboardEvent} event @param {boolean} isTV */
function goBack({ key }, isTV) {
  const isTyping = focused()?.matches(":read-write");
  if (key === "Backspace" && isTyping) return false;
  const dialog = openDialog();
  if (dialog) {
    if (key === "Escape") return false; // the browser closes it
    if (dialog.dispatchEvent(new Event("cancel", { cancelable: true }))) dialog.close();
    return true;
  }
  const [button] = usable("[data-back]");
  // At a laptop, Escape or Backspace must not end a talk or the music. At the first page, a TV closes its browser.
  const leaves = (isTV || !["Escape", "Backspace"].includes(key)) && history.length > 1;
  if (button) button.click();
  else if (leaves) history.back();
  return Boolean(button) || leaves;
}

/**
 * Handles a key that the page has not used. Returns whether it had an effect.
 * @param {KeyboardEvent} event @param {boolean} isTV
 */
export function handleKey(event, isTV) {
  const { key, keyCode, altKey, ctrlKey, metaKey, shiftKey, isComposing } = event;
  if (altKey || ctrlKey || metaKey || shiftKey || isComposing) return false;
  if (key.startsWith("Arrow")) return move(key);
  if (key === "Enter") return activate();
  const isBack = ["Escape", "Backspace", "BrowserBack", "GoBack"].includes(key) || BACK_CODES.includes(keyCode);
  return isBack && goBack(event, isTV);
}

/** A remote control has no other way to get the focus back after its element was removed, hidden or disabled. */
function keepFocus() {
  if (!root.classList.contains("zyre-remote") || !last) return;
  if (focused()) return rememberFocus();
  const next = startingPoint();
  if (next) focus(next);
}

let frame = 0;
new MutationObserver(() => {
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(keepFocus);
}).observe(document.body, { subtree: true, childList: true, attributeFilter: ["hidden", "disabled", "open", "class"] });
addEventListener("focusin", rememberFocus);
addEventListener("pointerdown", () => root.classList.remove("zyre-remote"), true);
