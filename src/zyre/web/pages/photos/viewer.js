// One picture or film over the whole screen.
import { filmPlayer, isFilm } from "./film.js";
import { find, format, make, t } from "./page.js";
import { actsOn, isStage, onSwipe, toast, trying, write } from "./zyre-kit.js";
import { previewOf, whyUnseen } from "./zyre-previews.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */

/** Whether this is an iPhone or an iPad, which calls itself a Mac. Their downloads do not reach the gallery. */
export const isApple =
  /iPhone|iPad/.test(navigator.userAgent) || (/Macintosh/.test(navigator.userAgent) && navigator.maxTouchPoints > 1);

/** Returns a name without its folders. @param {string} name */
export const shortName = (name) => name.slice(name.lastIndexOf("/") + 1);

/** Many guests save nothing, so that code is loaded only now. @type {(photos: Photo[]) => Promise<void>} */
export const save = trying(async (/** @type {Photo[]} */ photos) => (await import("./saving.js")).save(photos));

/** @param {HTMLDialogElement} dialog */
export function showUntilBack(dialog) {
  const close = () => dialog.close();
  const onClosed = () => {
    removeEventListener("popstate", close);
    if (history.state === dialog.id) history.back();
  };
  history.scrollRestoration = "manual"; // or Back would undo the scrolling to the picture that was shown last
  dialog.showModal();
  history.pushState(dialog.id, "");
  addEventListener("popstate", close);
  dialog.addEventListener("close", onClosed, { once: true });
}

/** Turns a step to the right into one in the direction of reading. @param {number} step */
export const asRead = (step) => (format.isRightToLeft ? -step : step);

/**
 * Lets the left and right arrows turn the picture in a dialog, as in the players of TVs: up and down lead to the
 * buttons above and below it, and only there do left and right move the focus. Down always leads to "Next", because
 * the nearest button may be "Remove".
 * @param {HTMLElement} dialog
 * @param {HTMLElement} view
 * @param {(step: number) => void} turn
 */
export function turnWithArrows(dialog, view, turn) {
  const next = dialog.querySelector("[data-icon=forward]");
  dialog.addEventListener("keydown", (event) => {
    const { key, target, altKey, metaKey } = event;
    if (altKey || metaKey || !(target instanceof Element) || target instanceof HTMLVideoElement) return;
    const row = document.documentElement.matches(".zyre-remote") ? target.closest(".top, .bar") : null;
    const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
    if (step && !row) turn(asRead(step));
    else if (row && key === (row.matches(".top") ? "ArrowDown" : "ArrowUp")) view.focus();
    else if (target === view && key === "ArrowDown" && next instanceof HTMLElement) {
      document.documentElement.classList.add("zyre-remote");
      next.focus();
    } else return;
    event.preventDefault();
  });
}

export class Viewer {
  /** @type {HTMLDialogElement} */
  #dialog = find("#viewer");
  /** @type {HTMLElement} */
  #view = find("#viewer .view");
  /** @type {Photo[]} */
  #photos = [];
  /** @type {string[]} the order at the opening, which hearts do not change while people turn the pictures */
  #order = [];
  #name = "";
  /** The key of the picture on the screen. */
  #key = "";
  /** Counts the pictures that were shown, so that the buttons also settle when one is opened again. */
  #showings = 0;
  #room;
  #hearts;
  #bylines;
  #times;
  #onOwnChange;

  /**
   * @param {import("./zyre.js").Room} room
   * @param {import("./hearts.js").Hearts} hearts
   * @param {import("./bylines.js").Bylines} bylines
   * @param {import("./times.js").Times} times
   * @param {(name: string) => void} onClosed gets the picture that was shown last
   * @param {(name: string, isListed: boolean) => void} onOwnChange is called after a removal or its undo
   */
  constructor(room, hearts, bylines, times, onClosed, onOwnChange) {
    this.#room = room;
    this.#hearts = hearts;
    this.#bylines = bylines;
    this.#times = times;
    this.#onOwnChange = onOwnChange;
    this.#dialog.onclose = () => {
      this.#view.replaceChildren();
      onClosed(this.#name);
    };
    this.#view.addEventListener("keydown", (event) => event.key === "Enter" && this.#toggleFilm(event));
    turnWithArrows(this.#dialog, this.#view, (step) => this.#turn(step));
    onSwipe(this.#view, (/** @type {number} */ step) => this.#turn(asRead(step)));
    actsOn(find("#close"), ""); // a double tap on it must not reach the hearts behind the dialog
    find("#close").onclick = () => this.#dialog.close();
    find("#before").onclick = () => this.#turn(-1);
    find("#after").onclick = () => this.#turn(1);
    find("#remove").onclick = trying(() => this.#remove());
    if (isApple) find("#save").onclick = this.#saveToGallery.bind(this);
  }

  /** @param {Photo[]} photos */
  update(photos) {
    this.#photos = photos;
    if (!this.#dialog.open) return;
    const photo = photos.find(({ name }) => name === this.#name);
    if (!photo) this.#dialog.close();
    else if (this.#times.keyOf(photo) === this.#key) this.#drawMarks(photo);
    else this.show(photo.name);
  }

  /** @param {string} name */
  show(name) {
    const photo = this.#photos.find((one) => one.name === name);
    if (!photo) return;
    this.#name = name;
    this.#key = this.#times.keyOf(photo);
    this.#showings++;
    this.#view.replaceChildren(this.#contentOf(photo));
    write(find("#title"), shortName(name));
    Object.assign(find("#save"), { href: photo.url, download: shortName(name) });
    this.#drawMarks(photo);
    if (this.#dialog.open) return;
    this.#order = this.#photos.map((one) => one.name);
    showUntilBack(this.#dialog);
    this.#view.focus();
  }

  /** @param {Photo} photo */
  #drawMarks(photo) {
    this.#hearts.draw(find("#viewer .heart"), photo, `${this.#showings}`);
    find("#remove").hidden = !this.#key || !(this.#bylines.isOwn(photo) || this.#room.page?.isHost);
    actsOn(find("#remove"), `${this.#showings} ${find("#remove").hidden}`);
    this.#bylines.draw(find("#viewer .byline"), photo);
  }

  /** @param {Photo} photo @returns {HTMLElement} */
  #contentOf(photo) {
    const { name, url } = photo;
    const onerror = async () => {
      content.replaceWith(make("p", {}, `${await whyUnseen(this.#room, name)} ${t("still-save")}`));
    };
    const src = /\.gif$/i.test(name) ? url : previewOf(this.#room, photo, true);
    const style = `background: url("${previewOf(this.#room, photo)}") center / contain no-repeat`;
    const content = isFilm(name)
      ? filmPlayer(this.#room, photo, onerror)
      : make("img", { src, alt: name, onerror, style });
    if (isFilm(name) && isStage()) content.tabIndex = -1; // the player would keep the arrows of a remote control
    return content;
  }

  /** @param {KeyboardEvent} event */
  #toggleFilm({ target }) {
    const film = this.#view.querySelector("video");
    if (!film || target === film) return;
    if (film.paused) film.play().catch(() => {});
    else film.pause();
  }

  /** @param {number} step */
  #turn(step) {
    const present = new Set(this.#photos.map(({ name }) => name));
    this.#order = [...new Set([...this.#order, ...present])].filter((name) => present.has(name));
    this.show(this.#order.at((this.#order.indexOf(this.#name) + step) % present.size) ?? "");
  }

  /** On an iPhone, the link alone leads to the app Files. @param {Event} event */
  #saveToGallery(event) {
    event.preventDefault();
    save(this.#photos.filter(({ name }) => name === this.#name));
  }

  async #remove() {
    const name = this.#name;
    const ticket = await this.#room.call("remove", { name, key: this.#key });
    const undo = async () => this.#onOwnChange(await this.#room.call("restore", { ticket }), true);
    this.#onOwnChange(name, false);
    this.#dialog.close();
    toast(t("removed"), t("undo"), trying(undo));
  }
}
