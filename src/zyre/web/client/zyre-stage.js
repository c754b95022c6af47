// The stage: a page on a screen at which a whole room looks. zyre-stage.css has its look.
// No interface for other pages.
import { find, make, t, translated } from "./page.js";
import { isTV, STAGE } from "./zyre-devices.js";
import { showCodes } from "./zyre-invite.js";
import { NAVIGATING, reveal, revealControlsOnUse } from "./zyre-reveal.js";

/** The scale below which nobody could read the content. The rest scrolls. */
const SMALLEST = 0.25;
/** The scale below which a long word is broken, instead of shrinking all others with it. */
const SMALLEST_UNBROKEN = 0.6;
/** Steps of the search for a scale. They find it to about 0.01. */
const STEPS = 7;

const root = document.documentElement;
const wide = matchMedia(STAGE);

export const isStage = () => wide.matches || isTV();

/** A phone never needs zyre-remote.js, so it is loaded only on a stage, or at the first arrow key. */
function followRemoteControl() {
  /** @type {import("./zyre-remote.js").KeyHandler | undefined} */
  let handleKey;
  const load = async () => {
    ({ handleKey } = await import("./zyre-remote.js"));
  };
  /** @param {KeyboardEvent} event */
  const onKey = async (event) => {
    if (event.defaultPrevented) return;
    if (!handleKey && event.key?.startsWith("Arrow")) await load().catch(() => {}); // the computer may be away
    if (!event.key || !handleKey?.(event)) return;
    event.preventDefault();
    reveal(NAVIGATING);
  };
  // Each key moves our listener behind those of the page, which may claim the key.
  const listenLast = () => {
    removeEventListener("keydown", onKey);
    addEventListener("keydown", onKey);
  };
  addEventListener("keydown", listenLast, true);
  if (isStage()) load().catch(() => {});
}

/**
 * Gives the page the dark look and the fading controls while the screen is a stage, and lets a remote control move
 * the focus. Call it once. `Stage` calls it, and adds the codes.
 * @param {{ scrolls?: boolean }} options `scrolls` is for a page that people browse, such as a shelf
 */
export function useStage({ scrolls = false } = {}) {
  const follow = () => root.classList.toggle("zyre-scrolls", root.classList.toggle("zyre-stage", isStage()) && scrolls);
  wide.addEventListener("change", follow);
  follow();
  revealControlsOnUse();
  if (!isTV()) followRemoteControl();
}

if (isTV()) followRemoteControl(); // also for the pages without a stage

/** Lays out `#room` as a stage, for as long as the screen is one. Its `aside` gets the codes. */
export class Stage {
  #people = 0;
  #isUnderway = false;
  #joined = make("p", { className: "zyre-joined" });
  #whole = translated(make("button", { id: "whole" }), "stage-full-screen");
  #isAllowed;

  /** @param {boolean} isAllowed false if a person plays on this screen */
  constructor(isAllowed = true) {
    this.#isAllowed = isAllowed;
    const codes = make("div");
    find("aside").append(codes, this.#joined);
    showCodes(codes);
    find("header h1").after(this.#whole);
    this.#whole.onclick = () => root.requestFullscreen();
    wide.addEventListener("change", () => this.#draw());
    for (const type of ["fullscreenchange", "zyre-language"]) addEventListener(type, () => this.#draw());
    if (isAllowed) useStage();
    this.#draw();
  }

  /** The code is large while nobody has joined. @param {number} number */
  set people(number) {
    if (number === this.#people) return;
    this.#people = number;
    this.#draw();
  }

  /** The code moves into a corner, for latecomers. @param {boolean} isUnderway */
  set isUnderway(isUnderway) {
    if (isUnderway === this.#isUnderway) return;
    this.#isUnderway = isUnderway;
    this.#draw();
  }

  /**
   * Takes the number of people from the program: see audience.py.
   * @param {import("./zyre.js").Room} room
   * @param {import("./zyre.js").State<Record<string, any>>} state
   */
  followAudience(room, state) {
    if (room.page?.isHost) room.show({ zyreHost: true });
    state.map("audience").subscribe(({ people }) => {
      this.people = Number(people) || 0;
    });
  }

  #draw() {
    const isShown = this.#isAllowed && isStage();
    const sizeBeforeStart = this.#people ? "medium" : "large";
    root.dataset.code = this.#isUnderway ? "small" : sizeBeforeStart;
    this.#joined.textContent = isShown && this.#people ? t("stage-joined", { count: this.#people }) : "";
    this.#whole.hidden = !isShown || !document.fullscreenEnabled || Boolean(document.fullscreenElement);
  }
}

/**
 * Sets the largest scale at which the content fits into its frame, and returns it.
 * @param {HTMLElement} content @param {HTMLElement} frame @param {number} largest
 */
function scaleToFit(content, frame, largest) {
  /** @param {number} scale */
  const fitsAt = (scale) => {
    content.style.setProperty("--scale", `${scale}`);
    const parts = [content, ...content.querySelectorAll(":scope > *, .options bdi")];
    return content.offsetHeight <= frame.clientHeight && parts.every((one) => one.scrollWidth <= one.clientWidth + 1);
  };
  if (fitsAt(largest)) return largest;
  let [low, high] = [SMALLEST, largest];
  for (let step = 0; step < STEPS; step++) {
    const middle = (low + high) / 2;
    if (fitsAt(middle)) low = middle;
    else high = middle;
  }
  fitsAt(low);
  return low;
}

/**
 * Keeps content as large as its parent allows, because a room cannot scroll. Returns a function that fits it at once.
 * @param {HTMLElement} content
 * @param {number} largest the scale for a few words
 */
export function fillStage(content, largest) {
  const frame = /** @type {HTMLElement} */ (content.parentElement);
  const fit = () => {
    if (!isStage()) return;
    content.classList.remove("zyre-breaks");
    if (scaleToFit(content, frame, largest) >= SMALLEST_UNBROKEN) return;
    content.classList.add("zyre-breaks");
    scaleToFit(content, frame, 1);
  };
  frame.classList.add("zyre-frame");
  // Pictures and answers arrive later. A change of size within the observer's call would be reported as an error.
  const observer = new ResizeObserver(() => requestAnimationFrame(fit));
  for (const element of [frame, content]) observer.observe(element);
  return fit;
}
