// Keeps a tap from acting on something that the user has not aimed at. That happens in two ways: the screen changes
// just before the finger lands, or the second half of a double tap lands on whatever the first half has brought there.

/** Milliseconds for which taps are ignored. People need about this long to react to a change. */
const SETTLING_TIME = 500;
/** Pixels within which a tap counts as the second half of a double tap. */
const FINGER_WIDTH = 48;

/** @type {WeakMap<Element, string>} */
const subjects = new WeakMap();
/** @type {WeakMap<Element, ReturnType<typeof setTimeout>>} */
const timers = new WeakMap();
let lastTap = { x: 0, y: 0 };

/** @param {Element} element @param {string[]} attributes are "true" until the element has settled */
function settle(element, ...attributes) {
  clearTimeout(timers.get(element));
  for (const name of attributes) element.setAttribute(name, "true");
  const end = () => {
    for (const name of attributes) element.removeAttribute(name);
  };
  timers.set(element, setTimeout(end, SETTLING_TIME));
}

/**
 * Call this whenever a control that removes or decides something is drawn. If it now acts on another `subject`, such as
 * the next photo, it ignores taps for a moment. In a list, make the row's position a part of the subject.
 * @param {Element} control @param {unknown} subject
 */
export function actsOn(control, subject) {
  if (subjects.get(control) === `${subject}`) return;
  subjects.set(control, `${subject}`);
  settle(control, "data-settling", "aria-disabled");
}

/** Whether a control accepts taps. A key that stands for the control asks this first. @param {Element} control */
export const hasSettled = (control) => !control.hasAttribute("data-settling");

/** @param {MouseEvent} event */
function checkTap(event) {
  if (!event.isTrusted || !(event.target instanceof Element)) return;
  const control = event.composedPath().find((one) => one instanceof Element && subjects.has(one));
  const isNear = event.detail > 0 && Math.hypot(event.clientX - lastTap.x, event.clientY - lastTap.y) < FINGER_WIDTH;
  const isSecondTap = isNear && !hasSettled(document.documentElement);
  if (isSecondTap || (control instanceof Element && !hasSettled(control))) {
    event.preventDefault();
    event.stopImmediatePropagation();
  } else if (control) {
    lastTap = { x: event.clientX, y: event.clientY };
    settle(document.documentElement, "data-settling");
  }
}

addEventListener("click", checkTap, true);
