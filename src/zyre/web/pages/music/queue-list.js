// Shows the songs that wait.
import { each, explain, find, format, make, t, translated } from "./page.js";
import { actsOn, clockText, steady, toast, trying, write } from "./zyre-kit.js";

/** @typedef {import("./party.js").Song & {isGone?: boolean}} Song */

/** Returns an angle on the colour wheel, which is the same on each device. @param {string} title */
const hueOf = (title) => [...title].reduce((hue, letter) => (hue * 31 + letter.charCodeAt(0)) % 359, 0);

/**
 * Shows a song's cover. Behind it lies a stand-in, whose colour comes from the title.
 * @param {HTMLElement} place @param {string | undefined} url @param {string | undefined} title
 */
export function drawCover(place, url, title) {
  place.style.setProperty("--hue", title ? `${hueOf(`${title}`)}` : "");
  each(place, url ? [url] : [], (src) => make("img", { alt: "", loading: "lazy", src }));
}

export class QueueList {
  #party;
  /** The song that this guest has sent to the front. It moves at once, although a finger is near. */
  #chosen = "";
  #arrange = steady(() => this.draw());

  /** @param {import("./party.js").Party} party */
  constructor(party) {
    this.#party = party;
  }

  draw() {
    const mayMove = this.#party.waiting[0]?.id === this.#chosen;
    if (mayMove) this.#chosen = "";
    /** @type {Song[]} */
    const songs = this.#arrange(this.#party.waiting, mayMove);
    each(
      find("#queue"),
      songs,
      (song) => this.#makeRow(song),
      (row, song) => this.#drawRow(row, song, songs.indexOf(song)),
    );
    find("#empty").hidden = songs.length > 0;
    write(find("#count"), songs.length > 1 ? format.number(songs.length) : "");
  }

  /** @param {Song} song */
  #makeRow(song) {
    const { id, title, artist, seconds } = song;
    const words = make(
      "div",
      { className: "words" },
      make("bdi", {}, title),
      make(
        "span",
        { className: "soft line" },
        clockText(Math.round(seconds)),
        ...(artist ? [" · ", make("bdi", {}, artist)] : []),
      ),
      make("span", { className: "soft by" }),
      make("span", { className: "soft warning" }),
    );
    const next = translated(make("button", { className: "next", "data-icon": "arrow-up" }), "play-next");
    next.onclick = trying(() => {
      this.#chosen = id;
      return this.#party.playNext(id);
    });
    const remove = make("button", { className: "remove", "data-icon": "x" });
    remove.onclick = trying(() => this.#remove(song));
    remove.hidden = !this.#party.mayChange(song);
    const cover = make("span", { className: "cover", "data-icon": "music", ariaHidden: "true" });
    return make("li", {}, cover, words, make("div", { className: "actions zyre-control" }, next, remove));
  }

  /** @param {Element} row @param {Song} song @param {number} place */
  #drawRow(row, song, place) {
    row.classList.toggle("gone", Boolean(song.isGone));
    drawCover(/** @type {HTMLElement} */ (row.children[0]), this.#party.urlOf(song.cover), song.title);
    write(row.querySelector(".by"), this.#party.addedBy(song));
    write(row.querySelector(".warning"), song.warning ? explain(`${song.warning}`) : "");
    const [next, remove] = row.querySelectorAll("button");
    next.ariaLabel = t("play-song-next", { title: song.title });
    Object.assign(remove, { ariaLabel: t("remove-song", { title: song.title }), title: t("remove") });
    // Another present song can move all rows, because its title may need more lines.
    for (const button of [next, remove]) actsOn(button, `${song.id} ${place} ${this.#party.now?.id}`);
  }

  /** @param {Song} song */
  async #remove({ id, title }) {
    const undo = trying(() => this.#party.restore(id));
    if (!(await this.#party.remove(id))) return;
    toast(t("removed", { title }), t("undo"), undo);
  }
}
