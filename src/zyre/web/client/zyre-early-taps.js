// enter() shows the page, but most scripts then wait for room.state() before they give their buttons a function.
// A tap during that round trip would do nothing, so we hold it back, and repeat it when the script has gone on.

/** Milliseconds after which the tap is repeated in any case. */
const MAX_WAIT = 5000;

const pause = (ms = 0) => new Promise((resolve) => setTimeout(resolve, ms));

/** @param {() => Promise<unknown>[]} stores returns the states and logs that the page has asked for */
export async function holdEarlyTaps(stores) {
  /** @type {HTMLButtonElement | undefined} */
  let tapped;
  /** @param {Event} event */
  const hold = (event) => {
    const button = event.target instanceof Element && event.target.closest("button");
    if (!event.isTrusted || !button || button.onclick || button.closest("header, dialog, .stays")) return;
    event.preventDefault();
    event.stopImmediatePropagation();
    tapped = button;
  };
  addEventListener("click", hold, true);
  const limit = pause(MAX_WAIT);
  // After one store, the script may ask for the next.
  for (let count = -1; count < stores().length; await pause()) {
    count = stores().length;
    await Promise.race([limit, Promise.allSettled(stores())]);
  }
  removeEventListener("click", hold, true);
  tapped?.click();
}
