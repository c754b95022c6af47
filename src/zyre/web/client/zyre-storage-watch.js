// Watches the browser's storage for an outbox: whether it has all unsent items, and which items other tabs have left.
import { save } from "./zyre-storage.js";

export const LOOK = 2000; // ms between two searches for the items of tabs that have ended

export class StorageWatch {
  /** Whether an item waits that would end with this page, because the browser cannot store it. */
  isUnstored = false;
  /** @type {Set<string>} the names of the stored items at the last search */
  #seen = new Set();
  #isCheckDue = false;
  #timer = 0;
  #outbox;

  /**
   * @param {object} outbox
   * @param {() => boolean} outbox.hasGaps whether the storage lacks one of its items
   * @param {() => void} outbox.onChange is called when a check has changed `isUnstored`
   * @param {() => unknown} outbox.search looks for the items of other tabs
   */
  constructor(outbox) {
    this.#outbox = outbox;
  }

  start() {
    this.#timer ||= setInterval(() => {
      if (this.isUnstored) this.check();
      this.#outbox.search();
    }, LOOK);
  }

  stop() {
    clearInterval(this.#timer);
  }

  /** Tries to store all items, and updates `isUnstored`. Before `start`, an outbox stores nothing. */
  async check() {
    if (this.#isCheckDue || !this.#timer) return;
    this.#isCheckDue = true;
    await save();
    this.#isCheckDue = false;
    const was = this.isUnstored;
    this.isUnstored = this.#outbox.hasGaps();
    if (this.isUnstored !== was) this.#outbox.onChange();
  }

  /** Notes the result of a search, and returns the names that the last one had, too. A living tab would have sent them.
   * @param {string[]} names */
  stayed(names) {
    const before = this.#seen;
    this.#seen = new Set(names);
    return new Set(names.filter((name) => before.has(name)));
  }

  /** @param {string} name of an item that has ended */
  forget(name) {
    this.#seen.delete(name);
  }

  /** Without a connection, the items of a living tab stay, too. */
  onOffline() {
    this.#seen.clear();
    this.check();
  }
}
