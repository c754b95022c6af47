// The tiles, in rows below the headings of their days. Only those around the screen exist.
import { isFilm } from "./film.js";
import { layOut } from "./layout.js";
import { each, find, format, make, t } from "./page.js";
import { dayOf } from "./times.js";
import { isStage, write } from "./zyre-kit.js";
import { previewOf } from "./zyre-previews.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */
/** @typedef {import("./layout.js").Box} Box */

/** Tiles that exist besides those on the screen, so that a quick swipe meets no gap. */
const SPARE_TILES = 200;
/** The existing tiles change after the page has scrolled by this many. */
const SCROLL_STEP = 10;

/** @param {number} day see `dayOf` */
function dayText(day) {
  const today = dayOf([Date.now() / 1000, null]);
  if (day === today) return t("today");
  if (day === today - 1) return t("yesterday");
  const date = new Date(1970, 0, 1 + day);
  const year = date.getFullYear() === new Date().getFullYear() ? undefined : "numeric";
  return format.date(date, { weekday: "short", day: "numeric", month: "short", year });
}

export class Wall {
  /** @type {HTMLElement} */
  #list = find("#wall");
  /** @type {Photo[]} */
  #photos = [];
  /** @type {Box[]} */
  #boxes = [];
  #count = 0;
  #hasDays = true;
  #width = 0;
  #start = 0;
  #room;
  #hearts;
  #times;
  #selection;
  #onOpen;

  /**
   * @param {import("./zyre.js").Room} room
   * @param {import("./hearts.js").Hearts} hearts
   * @param {import("./times.js").Times} times
   * @param {import("./selection.js").Selection} selection
   * @param {(name: string) => void} onOpen
   */
  constructor(room, hearts, times, selection, onOpen) {
    this.#room = room;
    this.#hearts = hearts;
    this.#times = times;
    this.#selection = selection;
    this.#onOpen = onOpen;
    this.#list.classList.toggle("hearts", hearts.isOffered);
    addEventListener("scroll", () => this.#range()[0] !== this.#start && this.draw(), { passive: true });
    addEventListener("resize", () => this.draw());
    // A scrollbar takes some of the width. A change of size within the observer's call would be reported as an error.
    new ResizeObserver(() => requestAnimationFrame(() => this.draw())).observe(this.#list);
    room.on("welcome", () => this.#retry());
  }

  get isEmpty() {
    return !this.#photos.length;
  }

  /**
   * @param {Photo[]} photos
   * @param {{count: number, isHeld: boolean, hasDays: boolean}} options `count` includes the pictures that are not
   *   listed yet. While the wall `isHeld`, `photos` begins with the present ones: they stay in place, and new ones wait.
   */
  update(photos, { count, isHeld, hasDays }) {
    this.#count = count;
    this.#hasDays = hasDays;
    if (isHeld) this.#photos = photos.slice(0, this.#boxes.length);
    else this.#arrange(photos);
    this.draw();
  }

  draw() {
    if (this.#list.clientWidth !== this.#width) this.#arrange(this.#photos);
    const [start, end] = this.#range();
    this.#start = start;
    each(
      this.#list,
      this.#photos
        .slice(start, end)
        .map((photo, index) => ({ id: photo.name, photo, box: this.#boxes[start + index] })),
      ({ id }) => this.#makeTile(id),
      (tile, { photo, box }) => this.#drawTile(tile, photo, box),
    );
  }

  /** Scrolls to the first of these pictures, and returns its button. @param {string[]} names */
  reveal(names) {
    const index = this.#photos.findIndex(({ name }) => names.includes(name));
    if (index < 0) return undefined;
    const { y, height } = this.#boxes[index];
    const place = this.#top + y;
    const isInSight = place >= 0 && place + height <= innerHeight;
    if (!isInSight) scrollTo(0, y > this.#boxes[0].y ? scrollY + place - (innerHeight - height) / 2 : 0);
    this.draw();
    return this.#list.children[index - this.#start]?.querySelector("button");
  }

  /** Resolves when the pictures on the screen have loaded or failed. */
  loaded() {
    const pictures = Array.from(this.#list.querySelectorAll("img"));
    const awaited = pictures.filter((one) => !one.complete && one.getBoundingClientRect().top < innerHeight);
    /** @param {HTMLImageElement} picture */
    const ended = (picture) =>
      new Promise((resolve) => {
        for (const type of ["load", "error"]) picture.addEventListener(type, resolve);
      });
    return Promise.all(awaited.map(ended));
  }

  get #top() {
    return this.#list.getBoundingClientRect().top;
  }

  /** Returns the index of the first tile that reaches below a height. @param {number} y */
  #indexAt(y) {
    const index = this.#boxes.findIndex((box) => box.y + box.height > y);
    return index < 0 ? Math.max(0, this.#boxes.length - 1) : index;
  }

  /** Returns the indexes between which tiles must exist. */
  #range() {
    const top = this.#top;
    const [first, last] = [this.#indexAt(-top), this.#indexAt(innerHeight - top)];
    const start = Math.max(0, SCROLL_STEP * Math.floor((first - SPARE_TILES / 2) / SCROLL_STEP));
    return [start, start + last - first + SPARE_TILES];
  }

  /** Gives each picture its place. If the page is scrolled, the picture at its top stays there. @param {Photo[]} photos */
  #arrange(photos) {
    const anchor = this.#top < 0 && this.#photos.length ? this.#indexAt(-this.#top) : -1;
    const [name, before] = [this.#photos[anchor]?.name, this.#boxes[anchor]?.y];
    const items = photos.map((photo) => ({
      ratio: this.#times.ratioOf(photo),
      day: this.#hasDays ? dayOf(this.#times.of(photo)) : undefined,
    }));
    const { boxes, height } = layOut(items, this.#measure());
    const moved = boxes[photos.findIndex((photo) => photo.name === name)];
    this.#photos = photos;
    this.#boxes = boxes;
    this.#list.style.height = `${height * Math.max(1, this.#count / (photos.length || 1))}px`;
    if (moved && moved.y !== before && this.#hasDays) scrollBy(0, moved.y - before);
  }

  /** @returns {import("./layout.js").Sizes} */
  #measure() {
    const style = getComputedStyle(this.#list);
    const em = Number.parseFloat(style.fontSize);
    /** @param {string} name */
    const size = (name) => em * Number(style.getPropertyValue(name));
    this.#width = this.#list.clientWidth;
    return {
      width: this.#width,
      row: size("--row"),
      gap: Math.round(size("--space")),
      footer: size("--footer"),
      heading: { width: size("--heading-width"), height: size("--heading") },
    };
  }

  /** @param {string} name */
  #makeTile(name) {
    const onclick = () => (this.#selection.isActive ? this.#selection.toggle(name) : this.#onOpen(name));
    const open = make("button", { className: isFilm(name) ? "open film" : "open", onclick });
    return make("li", {}, make("h2"), open, make("button", { className: "heart" }));
  }

  /** @param {HTMLElement} tile @param {Photo} photo @param {Box} box */
  #drawTile(tile, photo, { x, y, width, height, heading }) {
    const [title, open, heart] = /** @type {HTMLElement[]} */ (Array.from(tile.children));
    const src = previewOf(this.#room, photo);
    tile.style.cssText = `inset-inline-start: ${x}px; top: ${y}px; width: ${width}px; height: ${height}px`;
    title.hidden = !heading;
    title.style.width = `${heading?.width ?? 0}px`;
    write(title, heading ? dayText(heading.day) : "");
    tile.classList.toggle("gone", Boolean(photo.isGone));
    if (tile.dataset.source !== src) {
      tile.dataset.source = src;
      const picture = make("img", { loading: "lazy", decoding: "async", alt: photo.name, src });
      // A damaged file then leaves the wall. Any other keeps a plain tile, and the viewer says why.
      picture.onerror = () => {
        picture.replaceWith(make("span", { role: "img", "data-icon": "image", "aria-label": photo.name }));
        this.#times.doubt(photo);
      };
      open.replaceChildren(picture);
    }
    open.ariaPressed = this.#selection.isActive ? `${this.#selection.has(photo.name)}` : null;
    this.#hearts.draw(heart, photo, `${x} ${y}`);
    heart.tabIndex = isStage() ? -1 : 0; // so that one press of an arrow is one tile; the viewer has a heart, too
    heart.classList.toggle("gone", this.#selection.isActive);
  }

  /** Asks again for the pictures that have failed, perhaps only because the computer was away. */
  #retry() {
    for (const tile of Array.from(this.#list.children)) {
      if (!tile.querySelector("img")) tile.removeAttribute("data-source");
    }
    this.draw();
  }
}
