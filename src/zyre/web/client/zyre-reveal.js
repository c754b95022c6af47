// Shows the controls of a stage for a while after each use. No interface for other pages.

/** Milliseconds for which the controls stay after the mouse has moved. */
const POINTING = 2500;
/** The same after a key of the remote control, with which people are slower. */
export const NAVIGATING = 6000;

const root = document.documentElement;

let timer = 0;

export function reveal(duration = POINTING) {
  root.classList.add("zyre-pointing");
  clearTimeout(timer);
  timer = window.setTimeout(() => root.classList.remove("zyre-pointing"), duration);
}

/** @param {KeyboardEvent} event */
function revealAfterKey({ defaultPrevented }) {
  // A key that the page has used, such as one that has turned a slide, needs no controls.
  if (!defaultPrevented) reveal(root.classList.contains("zyre-remote") ? NAVIGATING : POINTING);
}

export function revealControlsOnUse() {
  let place = "";
  for (const type of ["pointerdown", "wheel"]) addEventListener(type, () => reveal(), { passive: true });
  addEventListener("pointermove", ({ clientX, clientY }) => {
    // A browser may also report a move when the page changes under a resting mouse.
    if (place !== `${clientX} ${clientY}`) reveal();
    place = `${clientX} ${clientY}`;
  });
  addEventListener("keydown", (event) => setTimeout(revealAfterKey, 0, event)); // after the page's own listeners
}
