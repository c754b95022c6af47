// A TV's remote control. Only a TV loads this module, because the kit would add much to a phone's first visit.
import { find } from "./page.js";
import "./zyre-kit.js"; // lets the arrows move the focus

/** The part of the visible messages by which one key scrolls. */
const SCROLL_STEP = 0.6;

/** @type {HTMLElement} */
const log = find("#log");

// If the focused control is removed, the focus goes to this field.
find("#room input").autofocus = true;

// Up and Down scroll the messages, and move the focus only at their end.
log.addEventListener("keydown", (event) => {
  if (event.target !== log || !["ArrowUp", "ArrowDown"].includes(event.key)) return;
  const before = log.scrollTop;
  log.scrollTop += (event.key === "ArrowUp" ? -SCROLL_STEP : SCROLL_STEP) * log.clientHeight;
  if (log.scrollTop !== before) event.preventDefault();
});
