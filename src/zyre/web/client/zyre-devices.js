// Tells people from screens and cameras, which count as neither voters nor viewers. Programs use stores/devices.py.
import { attempt } from "./zyre-connection.js";

/** @typedef {import("./zyre.js").Room<any>} Room */

/** Matches a TV, a projector or a laptop, at which a whole room may look. */
export const STAGE = "(min-width: 900px) and (pointer: fine), (min-width: 900px) and (pointer: none)";

/** Matches an old projector, or a zoomed page on a TV. Both are too narrow for the layout of a stage. */
const SMALL_SCREEN = ["fine", "none"]
  .map((pointer) => `(min-width: 600px) and (orientation: landscape) and (pointer: ${pointer})`)
  .join();
/** Browsers of TVs and their sticks. They may report the remote control as a coarse pointer, like a finger. */
const TV = /\bTV\b|SmartTV|HbbTV|GoogleTV|BRAVIA|Web0S|CrKey|\bAFT[A-Z]/;

export const isTV = () => TV.test(navigator.userAgent);
const looksLikeScreen = () => matchMedia(`${STAGE}, ${SMALL_SCREEN}`).matches || isTV();

/** The shown field that is "screen" or "camera". A person has none. */
const FIELD = "zyreDevice";
/** The key with which a tab remembers that a person uses it. */
const USED = "zyre-person";

/** Returns the guests on the page, without screens and cameras. @param {Room} room */
export const persons = (room) => room.people.data.filter((guest) => !guest[FIELD]);

/** @param {Room} room @param {"screen" | "camera" | undefined} device */
function show(room, device) {
  // An equal value may be that of another tab, and end with it.
  if (room.rights !== "nothing" && (device || room.me[FIELD])) room.show({ [FIELD]: device });
}

/** Call this when the guest votes or takes part in another way: a laptop looks like a TV. @param {Room} room */
export function countAsPerson(room) {
  attempt(() => sessionStorage.setItem(USED, "yes"));
  show(room, undefined);
}

/** @param {Room} room */
export const countAsCamera = (room) => show(room, "camera");

/**
 * Lets a stage count as a screen until somebody types or adds a file there.
 * @param {Room} room
 * @param {boolean} hasName whether the page has asked the guest for a name
 */
export function classifyDevice(room, hasName) {
  const isUsed = hasName || attempt(() => sessionStorage.getItem(USED));
  const isScreen = !isUsed && looksLikeScreen();
  show(room, isScreen ? "screen" : undefined);
  if (!isScreen) return;
  addEventListener("drop", () => countAsPerson(room));
  addEventListener("input", (event) => {
    const isFileField = event.target instanceof HTMLInputElement && event.target.type === "file";
    if (isFileField || event instanceof InputEvent) countAsPerson(room);
  });
}
