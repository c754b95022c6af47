// Shows one picture after the other, without end. A picture that arrives during the show is the next one.
import { isFilm } from "./film.js";
import { code, find, make, t } from "./page.js";
import { asRead, showUntilBack } from "./viewer.js";
import { Awake } from "./zyre-awake.js";
import { onSwipe, stage, write } from "./zyre-kit.js";
import { previewOf } from "./zyre-previews.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */

/** Milliseconds for one picture, and until the buttons hide. */
const SLIDE = 5000;
const CALM = 3000;
/** Milliseconds after which a picture that does not load is skipped. */
const PATIENCE = 20_000;
/** @type {Record<string, number>} the keys of keyboards, presenters and remote controls */
const STEPS = {
  ArrowLeft: -1,
  PageUp: -1,
  MediaTrackPrevious: -1,
  MediaRewind: -1,
  ArrowRight: 1,
  PageDown: 1,
  MediaTrackNext: 1,
  MediaFastForward: 1,
};
const ENDING_KEYS = ["MediaStop", "Backspace", "GoBack"];

/** Resolves to whether a picture has loaded. @param {HTMLImageElement} picture @returns {Promise<boolean>} */
const loads = (picture) =>
  new Promise((resolve) => {
    picture.onload = () => resolve(true);
    picture.onerror = () => resolve(false);
    setTimeout(resolve, PATIENCE, false);
  });

export class SlideShow {
  /** @type {HTMLDialogElement} */
  #dialog = find("#show");
  /** @type {HTMLElement} */
  #screen = find("#screen");
  #awake = new Awake();
  /** @type {Photo[]} in the order of the wall */
  #photos = [];
  /** @type {Photo[]} the round, which is rotated so that the present picture is the last */
  #round = [];
  /** @type {Set<string>} the pictures that have arrived during the show, until they were shown */
  #fresh = new Set();
  #hasWholeList = false;
  #isPaused = false;
  #turns = 0;
  #slideTimer = 0;
  #calmTimer = 0;
  #room;
  #bylines;

  /** @param {import("./zyre.js").Room} room @param {import("./bylines.js").Bylines} bylines */
  constructor(room, bylines) {
    this.#bylines = bylines;
    this.#room = room;
    find("#play").onclick = () => this.#start();
    find("#pause").onclick = () => this.#pause(!this.#isPaused);
    find("#slide-before").onclick = () => this.#turn(-1);
    find("#slide-after").onclick = () => this.#turn(1);
    find("#show-close").onclick = () => this.#dialog.close();
    onSwipe(find("#slides"), (/** @type {number} */ step) => this.#turn(asRead(step)));
    addEventListener("keydown", (event) => this.#dialog.open && this.#onKey(event));
    for (const type of ["pointermove", "click"]) this.#screen.addEventListener(type, () => this.#showButtons());
    this.#screen.onfullscreenchange = () => document.fullscreenElement || this.#dialog.close();
    this.#dialog.onclose = () => this.#end();
  }

  /** @param {Photo[]} photos @param {boolean} isWholeList */
  update(photos, isWholeList) {
    this.#photos = photos.filter(({ name }) => !isFilm(name));
    if (this.#dialog.open) this.#followFolder();
    this.#hasWholeList = isWholeList;
  }

  #followFolder() {
    const present = new Map(this.#photos.map((photo) => [photo.name, photo]));
    const known = new Set(this.#round.map(({ name }) => name));
    const added = this.#photos.filter(({ name }) => !known.has(name));
    const isCurrentGone = !present.has(this.#round.at(-1)?.name ?? "");
    const round = this.#round.flatMap(({ name }) => present.get(name) ?? []);
    // Arrivals queue up behind earlier ones. The rest of a large folder goes to the end of the round.
    const place = this.#hasWholeList ? round.findIndex(({ name }) => !this.#fresh.has(name)) : -1;
    if (this.#hasWholeList) for (const { name } of added.reverse()) this.#fresh.add(name);
    this.#round = [...round.slice(0, place), ...added, ...round.slice(place)];
    const shown = find("#slides img:last-child");
    if (shown && !present.has(shown.alt)) find("#slides").replaceChildren();
    if (isCurrentGone) this.#turn(1);
    this.#drawByline();
  }

  #drawByline() {
    const shown = find("#slides img:last-child")?.alt;
    const photo = this.#photos.find(({ name }) => name === shown);
    if (photo) this.#bylines.draw(find("#slide-byline"), photo);
  }

  async #start() {
    this.#round = [...this.#photos];
    showUntilBack(this.#dialog);
    this.#awake.start();
    this.#screen.requestFullscreen?.().catch(() => {}); // without it, the show fills the window
    this.#showButtons();
    this.#pause(false);
    this.#turn(1);
    const [picture] = stage.matches ? await code().catch(() => []) : [];
    find("#slide-code").replaceChildren(picture ?? "");
  }

  #end() {
    this.#turns++;
    clearTimeout(this.#slideTimer);
    this.#fresh.clear();
    this.#awake.stop();
    find("#slides").replaceChildren();
    if (document.fullscreenElement) document.exitFullscreen().catch(() => {});
  }

  /** Shows the next picture that loads. Until then, the present one stays. @param {number} step 1 or -1 */
  async #turn(step) {
    const turn = ++this.#turns;
    clearTimeout(this.#slideTimer);
    for (let tries = 0; tries < this.#round.length; tries++) {
      this.#round = [...this.#round.slice(step), ...this.#round.slice(0, step)];
      const picture = this.#pictureOf(this.#round[this.#round.length - 1]);
      const hasLoaded = await loads(picture);
      if (turn !== this.#turns) return;
      if (hasLoaded) return this.#present(picture);
      if (!this.#room.online) break;
    }
    write(find("#slide-note"), this.#room.online ? t("waiting") : t("no-answer"));
    this.#planNext();
  }

  /** @param {Photo} photo */
  #pictureOf(photo) {
    return make("img", { alt: photo.name, src: previewOf(this.#room, photo, true) });
  }

  /** @param {HTMLImageElement} picture */
  #present(picture) {
    const slides = find("#slides");
    const earlier = Array.from(slides.children);
    const removeEarlier = () => {
      for (const one of earlier) one.remove();
    };
    slides.append(picture);
    this.#drawByline();
    Promise.allSettled(picture.getAnimations().map(({ finished }) => finished)).then(removeEarlier);
    const note = this.#fresh.delete(picture.alt) ? t("new") : "";
    write(find("#slide-note"), this.#isPaused ? t("paused") : note);
    this.#pictureOf(this.#round[0]); // fills the browser's cache
    this.#planNext();
  }

  #planNext() {
    clearTimeout(this.#slideTimer);
    if (!this.#isPaused) this.#slideTimer = setTimeout(() => this.#turn(1), SLIDE);
  }

  /** @param {boolean} isPaused */
  #pause(isPaused) {
    this.#isPaused = isPaused;
    write(find("#pause"), isPaused ? t("play") : t("pause"));
    write(find("#slide-note"), isPaused ? t("paused") : "");
    this.#planNext();
  }

  #showButtons() {
    this.#screen.classList.remove("calm");
    clearTimeout(this.#calmTimer);
    this.#calmTimer = setTimeout(() => this.#screen.classList.add("calm"), CALM);
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    const { key, target } = event;
    const isOk = [" ", "Enter"].includes(key) && !(target instanceof HTMLButtonElement);
    if (key in STEPS) this.#turn(key.startsWith("Arrow") ? asRead(STEPS[key]) : STEPS[key]);
    else if (key === "MediaPlayPause" || isOk) this.#pause(!this.#isPaused);
    else if (key === "MediaPlay" || key === "MediaPause") this.#pause(key === "MediaPause");
    else if (ENDING_KEYS.includes(key)) this.#dialog.close();
    else return this.#showButtons();
    event.preventDefault();
  }
}
