// Decides whether Space and Enter belong to the focused control, on a page that has its own use for them.
// A browser leaves the focus on a clicked button, and Space would press that button again. No interface for other pages.

const CONTROLS = "a[href], button, input, select, textarea, summary, [tabindex], video[controls], audio[controls]";

/** The controls that have the focus only because of a click or tap, or that get it back from a dialog.
 * @type {Set<EventTarget | null>} */
const clicked = new Set();

/** Whether an element has the focus only because of a click or tap. @param {EventTarget | null} target */
export const wasClicked = (target) => clicked.has(target);

/** Whether Space and Enter are left to the focused element: a text field, or a control that was not clicked.
 * @param {EventTarget | null} target */
export function takesKeys(target) {
  if (!(target instanceof HTMLElement)) return false;
  return target.matches(":read-write") || (target.matches(CONTROLS) && target.tabIndex >= 0 && !wasClicked(target));
}

function forgetFormerClicks() {
  const focused = document.activeElement;
  const dialog = focused?.closest("dialog");
  for (const control of /** @type {Set<Element>} */ (clicked)) {
    const waitsBehindDialog = dialog && !dialog.contains(control);
    if (control !== focused && !waitsBehindDialog) clicked.delete(control);
  }
}

/** @param {PointerEvent} event */
function noteClick({ target }) {
  const control = target instanceof Element && (target.closest("label")?.control ?? target.closest(CONTROLS));
  if (control) clicked.add(control);
}

/** Some browsers press a button when Space is released, even if the page has used the key. @param {KeyboardEvent} event */
function ignoreRelease(event) {
  if (event.key === " " && wasClicked(event.target) && !takesKeys(event.target)) event.preventDefault();
}

addEventListener("pointerdown", noteClick, true);
addEventListener("focusin", forgetFormerClicks, true);
addEventListener("keydown", forgetFormerClicks, true);
addEventListener("keyup", ignoreRelease, true);
