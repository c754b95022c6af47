// Finds the changes that a page makes to a Uint8Array of a shared state. Such an array cannot be frozen, and a Proxy of
// it is no array for the browser's functions. So the page gets a copy, which we compare with the original.

/** @import { Version } from "./zyre-reads.js" */
/** @typedef {{ key: string, base: number, lent: WeakRef<Uint8Array>, before: Uint8Array }} Loan */

const INTERVAL = 250; // ms
const BYTES_PER_TURN = 1 << 20;

/** @type {(one: Uint8Array, other: Uint8Array) => boolean} */
function isEqual(one, other) {
  for (let index = 0; index < one.length; index++) if (one[index] !== other[index]) return false;
  return one.length === other.length;
}

/** The arrays that one section has given to the page. */
export class LentBytes {
  /** @type {Set<Loan>} in the order of their turns */
  #loans = new Set();
  /** @type {Map<string, { loan: Loan, bytes: Uint8Array, version: Version }>} older arrays may be collected */
  #latest = new Map();
  /** @type {Set<Loan>} taken in the present step of the script */
  #due = new Set();
  /** @type {any} */
  #timer;
  #isClosed = false;
  #onChange;

  /** @param {(key: string, bytes: Uint8Array, base: number) => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /**
   * Returns the page's copy of a value.
   * @param {string} key
   * @param {Version} version
   */
  lend(key, version) {
    let latest = this.#latest.get(key);
    if (!latest?.bytes.length || (latest.version !== version && !isEqual(latest.loan.before, version.value))) {
      const bytes = version.value.slice();
      latest = { loan: { key, base: 0, lent: new WeakRef(bytes), before: version.value }, bytes, version };
      this.#latest.set(key, latest);
      this.#loans.add(latest.loan);
    }
    latest.version = version;
    latest.loan.base = Math.max(latest.loan.base, version.time);
    if (this.#isClosed) return latest.bytes;
    if (!this.#due.size) queueMicrotask(() => this.#compareDue());
    this.#due.add(latest.loan);
    this.#timer ??= setInterval(() => this.#compareSome(), INTERVAL);
    this.#timer.unref?.(); // Node.js
    return latest.bytes;
  }

  /**
   * Lets the array of a deleted key be collected.
   * @param {string} key
   */
  release(key) {
    this.#latest.delete(key);
  }

  /**
   * Ends the loans of keys to which the page assigns. Their arrays are the page's own from now on.
   * @param {string[]} keys
   */
  forget(keys) {
    if (!this.#loans.size) return;
    const assigned = new Set(keys);
    for (const key of keys) this.release(key);
    for (const loan of this.#loans) if (assigned.has(loan.key)) this.#loans.delete(loan);
  }

  /** Compares all arrays for the last time. */
  close() {
    this.#isClosed = true;
    clearInterval(this.#timer);
    for (const loan of this.#loans) this.#compare(loan);
  }

  #compareDue() {
    const due = [...this.#due];
    this.#due.clear();
    for (const loan of due) if (this.#loans.has(loan)) this.#compare(loan);
  }

  #compareSome() {
    let size = 0;
    for (const loan of [...this.#loans]) {
      this.#loans.delete(loan);
      if (!loan.lent.deref()) continue;
      this.#loans.add(loan);
      this.#compare(loan);
      size += loan.before.length;
      if (size >= BYTES_PER_TURN) return;
    }
  }

  /** @param {Loan} loan */
  #compare(loan) {
    const bytes = loan.lent.deref();
    // An array is empty after a transfer of its buffer, as by decodeAudioData().
    if (!bytes?.length || isEqual(bytes, loan.before)) return;
    loan.before = bytes.slice();
    this.#onChange(loan.key, bytes, loan.base);
  }
}

/**
 * Whether a page has left a value as it was when it got it.
 * @type {(value: unknown, original: unknown) => boolean}
 */
export const isUntouched = (value, original) =>
  value instanceof Uint8Array && original instanceof Uint8Array ? isEqual(value, original) : value === original;
