// "Best" and "Newest". first_screen.py has the same rules.
import { find, remembered } from "./page.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */

const STORED = "zyre-photos-order";
/** Files that were in the folder at the start count as copied together if they arrived within this many seconds. */
const TOGETHER = 60;

export class Order {
  isBestFirst = false;
  /** @type {Map<string, number>} kept, so that a picture that is brought back returns to its place */
  #arrivals = new Map();
  #hearts;
  #times;
  #since;

  /**
   * @param {import("./hearts.js").Hearts} hearts
   * @param {import("./times.js").Times} times
   * @param {number} since the time of the folder's last change before the start
   * @param {() => void} onChange
   */
  constructor(hearts, times, since, onChange) {
    this.#hearts = hearts;
    this.#times = times;
    this.#since = since;
    this.#choose(remembered(STORED));
    for (const choice of ["best", "newest"]) {
      find(`#${choice}`).onclick = () => {
        remembered(STORED, choice);
        this.#choose(choice);
        onChange();
      };
    }
  }

  /**
   * Sorts by the time at which the pictures were taken. If that is equal, they go by their arrival, and files that were
   * copied together by their dates.
   * @param {readonly Photo[]} photos
   */
  sort(photos, isOldestFirst = false) {
    const ranked = photos.map((photo) => {
      const hearts = this.isBestFirst ? this.#hearts.count(photo) : 0;
      return { photo, hearts, taken: this.#times.of(photo)[0], arrival: this.#arrivalOf(photo) };
    });
    ranked.sort((one, other) => {
      const age =
        other.taken - one.taken ||
        other.arrival - one.arrival ||
        other.photo.time - one.photo.time ||
        (other.photo.name > one.photo.name ? 1 : -1);
      return other.hearts - one.hearts || (isOldestFirst ? -age : age);
    });
    return ranked.map(({ photo }) => photo);
  }

  /** @param {string} choice */
  #choose(choice) {
    this.isBestFirst = this.#hearts.isOffered && choice !== "newest";
    find("#best").ariaPressed = this.isBestFirst;
    find("#newest").ariaPressed = !this.isBestFirst;
  }

  /** @param {Photo} photo */
  #arrivalOf({ name, size, changed }) {
    const key = `${size} ${name}`;
    const arrival = this.#arrivals.get(key) ?? (changed > this.#since ? changed : changed - (changed % TOGETHER));
    this.#arrivals.set(key, arrival);
    return arrival;
  }
}
