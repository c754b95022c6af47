// Shows one picture or film after the other, without end. One that arrives during the show is the next one.
import { filmPlayer, isFilm } from "./film.js";
import { code, find, make, t } from "./page.js";
import { asRead, showUntilBack, turnWithArrows } from "./viewer.js";
import { Awake } from "./zyre-awake.js";
import { wasClicked } from "./zyre-keys.js";
import { actsOn, isStage, onSwipe, write } from "./zyre-kit.js";
import { previewOf } from "./zyre-previews.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */

/** Milliseconds for one picture, and until the buttons hide. */
const SLIDE = 5000;
const CALM = 4000;
/** Milliseconds after which a picture that does not load, or a film that stalls, is skipped. */
const PATIENCE = 20_000;
/** @type {Record<string, number>} the keys of presenters and remote controls, besides the arrows */
const STEPS = {
  PageUp: -1,
  MediaTrackPrevious: -1,
  MediaRewind: -1,
  PageDown: 1,
  MediaTrackNext: 1,
  MediaFastForward: 1,
};
const ENDING_KEYS = ["MediaStop", "Backspace", "GoBack"];

/** Resolves to whether a picture or film has loaded. @param {HTMLElement} element @returns {Promise<boolean>} */
const loads = (element) =>
  new Promise((resolve) => {
    element.onload = element.onloadedmetadata = () => resolve(true);
    element.onerror = () => resolve(false);
    setTimeout(resolve, PATIENCE, false);
  });

/** Plays a film, without sound if the browser allows sound only right after a tap. @param {HTMLVideoElement} film */
async function play(film) {
  const failure = await film.play().catch((error) => error);
  if (failure?.name !== "NotAllowedError") return;
  film.muted = true;
  await film.play().catch(() => {});
}

export class SlideShow {
  /** @type {HTMLDialogElement} */
  #dialog = find("#show");
  /** @type {HTMLElement} */
  #screen = find("#screen");
  /** @type {HTMLElement} */
  #slides = find("#slides");
  #awake = new Awake();
  /** @type {Photo[]} in the order of the show */
  #photos = [];
  /** @type {Photo[]} the round, which is rotated so that the present picture is the last */
  #round = [];
  /** @type {Set<string>} the pictures that have arrived during the show, until they were shown */
  #fresh = new Set();
  /** @type {HTMLVideoElement | undefined} the film of the present slide, unless it cannot be played */
  #film;
  #shownName = "";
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
    find("#pause").onclick = () => this.#pause(!this.#isPaused);
    find("#slide-before").onclick = () => this.#turn(-1);
    find("#slide-after").onclick = () => this.#turn(1);
    actsOn(find("#show-close"), "");
    find("#show-close").onclick = () => this.#dialog.close();
    turnWithArrows(this.#dialog, this.#slides, (step) => this.#turn(step));
    onSwipe(this.#slides, (/** @type {number} */ step) => this.#turn(asRead(step)));
    addEventListener("keydown", (event) => this.#dialog.open && this.#onKey(event));
    for (const type of ["pointermove", "click"]) this.#screen.addEventListener(type, () => this.#showButtons());
    this.#screen.onfullscreenchange = () => document.fullscreenElement || this.#dialog.close();
    this.#dialog.onclose = () => this.#end();
  }

  get isOpen() {
    return this.#dialog.open;
  }

  /** @param {Photo[]} photos @param {boolean} isWholeList */
  async start(photos, isWholeList) {
    if (this.isOpen) return;
    this.#photos = photos;
    this.#round = [...photos];
    this.#hasWholeList = isWholeList;
    showUntilBack(this.#dialog);
    this.#slides.focus();
    this.#awake.start();
    this.#screen.requestFullscreen?.().catch(() => {}); // without it, the show fills the window
    this.#showButtons();
    this.#pause(false);
    this.#turn(1);
    const [picture] = isStage() ? await code().catch(() => []) : [];
    find("#slide-code").replaceChildren(picture ?? "");
  }

  /** Call this while the show is open. @param {Photo[]} photos @param {boolean} isWholeList */
  update(photos, isWholeList) {
    this.#photos = photos;
    if (this.#hasWholeList) {
      this.#followFolder();
    } else if (isWholeList) {
      // The show has begun with the first screen of a large folder, which has only its newest pictures.
      this.#hasWholeList = true;
      this.#round = [...photos];
      this.#turn(1);
    }
  }

  #followFolder() {
    const present = new Map(this.#photos.map((photo) => [photo.name, photo]));
    const known = new Set(this.#round.map(({ name }) => name));
    const added = this.#photos.filter(({ name }) => !known.has(name));
    const isCurrentGone = !present.has(this.#round.at(-1)?.name ?? "");
    const round = this.#round.flatMap(({ name }) => present.get(name) ?? []);
    const place = round.findIndex(({ name }) => !this.#fresh.has(name)); // arrivals queue up behind earlier ones
    for (const { name } of added) this.#fresh.add(name);
    this.#round = [...round.slice(0, place), ...added, ...round.slice(place)];
    if (!present.has(this.#shownName)) this.#clear();
    if (isCurrentGone) this.#turn(1);
    this.#drawByline();
  }

  #drawByline() {
    const photo = this.#photos.find(({ name }) => name === this.#shownName);
    if (photo) this.#bylines.draw(find("#slide-byline"), photo);
  }

  #clear() {
    this.#releaseFilm();
    this.#slides.replaceChildren();
  }

  #releaseFilm() {
    this.#film?.pause();
    this.#film = undefined;
  }

  #end() {
    this.#turns++;
    clearTimeout(this.#slideTimer);
    this.#fresh.clear();
    this.#awake.stop();
    this.#clear();
    if (document.fullscreenElement) document.exitFullscreen().catch(() => {});
  }

  /** Shows the next picture that loads. Until then, the present one stays. @param {number} step 1 or -1 */
  async #turn(step) {
    const turn = ++this.#turns;
    clearTimeout(this.#slideTimer);
    this.#releaseFilm();
    for (let tries = 0; tries < this.#round.length; tries++) {
      this.#round = [...this.#round.slice(step), ...this.#round.slice(0, step)];
      const photo = this.#round[this.#round.length - 1];
      const picture = this.#pictureOf(photo);
      // A computer without ffmpeg has no still of a film, but the browser may be able to play it.
      const hasLoaded =
        (await loads(picture)) ||
        (isFilm(photo.name) && (await loads(make("video", { preload: "metadata", src: photo.url }))));
      if (turn !== this.#turns) return;
      if (hasLoaded) return this.#present(photo, isFilm(photo.name) ? this.#filmOf(photo, picture.src) : picture);
      if (!this.#room.online) break;
    }
    write(find("#slide-note"), this.#room.online ? t("waiting") : t("no-answer"));
    this.#planNext();
  }

  /** @param {Photo} photo */
  #pictureOf(photo) {
    return make("img", { alt: photo.name, src: previewOf(this.#room, photo, true) });
  }

  /**
   * A film plays to its end. If it cannot be played, its still is a slide.
   * @param {Photo} photo @param {string} poster
   */
  #filmOf(photo, poster) {
    const film = filmPlayer(this.#room, photo, () => {
      if (film !== this.#film) return;
      this.#releaseFilm();
      this.#planNext();
    });
    Object.assign(film, { poster, controls: false, autoplay: false });
    film.setAttribute("aria-label", photo.name);
    film.onloadstart = () => film === this.#film && !this.#isPaused && play(film); // also of a converted film
    film.ontimeupdate = () => film === this.#film && this.#planNext();
    film.onended = () => film === this.#film && this.#turn(1);
    this.#film = film;
    return film;
  }

  /** @param {Photo} photo @param {HTMLElement} picture */
  #present(photo, picture) {
    const earlier = Array.from(this.#slides.children);
    const removeEarlier = () => {
      for (const one of earlier) one.remove();
    };
    this.#slides.append(picture);
    this.#shownName = photo.name;
    this.#drawByline();
    Promise.allSettled(picture.getAnimations().map(({ finished }) => finished)).then(removeEarlier);
    const note = this.#fresh.delete(photo.name) ? t("new") : "";
    write(find("#slide-note"), this.#isPaused ? t("paused") : note);
    this.#pictureOf(this.#round[0]); // fills the browser's cache
    this.#planNext();
  }

  #planNext() {
    clearTimeout(this.#slideTimer);
    if (!this.#isPaused) this.#slideTimer = setTimeout(() => this.#turn(1), this.#film ? PATIENCE : SLIDE);
  }

  /** @param {boolean} isPaused */
  #pause(isPaused) {
    this.#isPaused = isPaused;
    if (isPaused) this.#film?.pause();
    else if (this.#film) play(this.#film);
    write(find("#pause"), isPaused ? t("play") : t("pause"));
    find("#pause").dataset.icon = isPaused ? "play-filled" : "pause-filled";
    write(find("#slide-note"), isPaused ? t("paused") : "");
    this.#planNext();
  }

  #showButtons() {
    this.#screen.classList.remove("calm");
    clearTimeout(this.#calmTimer);
    this.#calmTimer = setTimeout(() => {
      this.#screen.classList.add("calm");
      // Otherwise OK would press a button that nobody sees.
      if (this.isOpen && document.documentElement.matches(".zyre-remote")) this.#slides.focus();
    }, CALM);
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    const { key, target, defaultPrevented } = event;
    if (defaultPrevented) return;
    const isOk = [" ", "Enter"].includes(key) && (!(target instanceof HTMLButtonElement) || wasClicked(target));
    if (key in STEPS) this.#turn(STEPS[key]);
    else if (key === "MediaPlayPause" || isOk) this.#pause(!this.#isPaused);
    else if (key === "MediaPlay" || key === "MediaPause") this.#pause(key === "MediaPause");
    else if (ENDING_KEYS.includes(key)) this.#dialog.close();
    else return this.#showButtons();
    event.preventDefault();
  }
}
