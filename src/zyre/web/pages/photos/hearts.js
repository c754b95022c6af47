// The hearts of all guests. Each is a key "UUID KEY" in a map of the state: see hearts.py.
import { format, t } from "./page.js";
import { countAsPerson } from "./zyre-devices.js";
import { actsOn, write } from "./zyre-kit.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */

export class Hearts {
  /** @type {ReadonlyMap<string, number>} */
  #counts = new Map();
  #lastTapped = "";
  #room;
  #given;
  #times;
  #onConfirmed;

  /**
   * @param {import("./zyre.js").Room} room
   * @param {import("./zyre.js").StateMap<boolean>} given
   * @param {import("./times.js").Times} times
   * @param {boolean} isOffered
   * @param {() => void} onConfirmed
   */
  constructor(room, given, times, isOffered, onConfirmed) {
    this.#room = room;
    this.#given = given;
    this.#times = times;
    this.#onConfirmed = onConfirmed;
    this.isOffered = isOffered;
  }

  update() {
    this.#counts = this.#given.tally.data.names;
  }

  /** @param {Photo} photo */
  count(photo) {
    return this.#counts.get(this.#times.keyOf(photo)) ?? 0;
  }

  /** @param {HTMLElement} button @param {Photo} photo @param {string} place tells when the button has moved */
  draw(button, photo, place) {
    button.hidden = !this.isOffered;
    if (button.hidden) return;
    const key = this.#times.keyOf(photo);
    const count = this.count(photo);
    const isGiven = `${this.#room.uuid} ${key}` in this.#given.data;
    actsOn(button, `${place} ${key}`);
    write(button, count ? format.number(count) : "");
    button.onclick = () => key && this.#toggle(key);
    button.dataset.icon = isGiven ? "heart-filled" : "heart";
    button.ariaPressed = `${isGiven}`;
    button.ariaLabel = t("hearts", { count, name: photo.name });
    button.classList.toggle("unsure", this.#room.unsent > 0 && key === this.#lastTapped);
  }

  /** @param {string} key */
  async #toggle(key) {
    const own = `${this.#room.uuid} ${key}`;
    this.#lastTapped = key;
    countAsPerson(this.#room);
    await this.#given.set({ [own]: this.#given.data[own] ? undefined : true });
    this.#onConfirmed();
  }
}
