// The stored form of unsent writes: see docs/contributors/unsent-writes.md.
import { attempt } from "./zyre-connection.js";
import { parseJson, toJson } from "./zyre-json.js";
import { failed, load, localItems, store } from "./zyre-storage.js";

/** @typedef {[key: string, value?: any, coding?: "base64"]} Pair without a value, it deletes */
/**
 * @typedef {object} Content
 * @property {number} size estimated bytes in a frame
 * @property {import("./zyre-time.js").Stamp} stamp the moment of the call
 * @property {string} [section] of a state
 * @property {Pair[]} [values]
 * @property {number} [at] the earliest time in microseconds: after everything that the page had seen
 * @property {Record<string, number>} [after] the times of this page's earlier deletions of these keys
 * @property {Record<string, number>} [bases] the times of the items from which these keys may have been computed
 * @property {number} [until] the end of the map
 * @property {number} [amount] added to a counter
 * @property {[count: number, sum: number]} [part] of this page in that counter, with the amount
 * @property {unknown} [value] a record of an event log
 * @property {boolean} [isDecision] only stands for a set() with a function, which cannot be stored
 * @property {number} [latest] as that log was opened
 */
/**
 * @typedef {object} Origin
 * @property {string} store
 * @property {string} page
 * @property {number} id rises with each write of that page
 * @property {number} [index] in the batch with that id, if version 0.3 has stored it
 * @property {string} edition of the site, which --fresh changes
 */
/** @typedef {Content & Origin} Write */

const EARLIER = "zyre-writes "; // begins the items that version 0.3 has stored

/** @param {Write} write */
export const nameOf = ({ page, id, index = 0, store }) => `${page} ${id} ${index} ${store}`;

/** @type {(site: URL, key: string) => string} */
export const placeOf = (site, key) => `${JSON.stringify([new URL(".", site).href, key])} `;

/** @param {any} pair */
const isPair = (pair) =>
  Array.isArray(pair) &&
  typeof pair[0] === "string" &&
  (pair.length < 3 || (pair.length === 3 && pair[2] === "base64" && btoa(atob(pair[1])) === pair[1]));

/**
 * Whether a stored write is whole. The gateway would close the connection after any other. May throw.
 * @param {any} write
 */
function isWhole({ store, page, id, size, stamp, section, values, at, after = {}, amount, part, value, isDecision }) {
  if (!page.match(/^[0-9a-f]{1,32}$/) || ![id, size].every(Number.isSafeInteger) || id < 1) return false;
  if (!Number.isSafeInteger(Math.round(stamp.time * 1e6))) return false;
  if (isDecision) return true;
  if (store.startsWith("log ")) return value !== undefined;
  if (!store.startsWith("state ") || !Number.isSafeInteger(at)) return false;
  if (Object.getPrototypeOf(after) !== Object.prototype) return false;
  return section.startsWith("+") ? [amount, part[0], part[1]].every(Number.isFinite) : values.every(isPair);
}

/**
 * Returns the writes in an item that version 0.3 has stored in localStorage. May throw.
 * @param {string} name
 * @param {string} text
 * @returns {Write[]}
 */
function readEarlierForm(name, text) {
  const [, , store] = JSON.parse(name.slice(name.indexOf("["), name.lastIndexOf(" ")));
  const parts = new Map(); // `base` lacks the unsent amounts before a write
  const found = [];
  for (const { page, id, made, writes } of JSON.parse(text)) {
    for (const [index, { base, ...write }] of writes.entries()) {
      if (base) {
        const [count, sum] = parts.get(page + write.section) ?? base;
        write.part = [count + 1, sum + write.amount];
        parts.set(page + write.section, write.part);
      }
      found.push({ ...write, store, page, id, index, edition: "", stamp: { time: (write.at ?? made * 1000) / 1e6 } });
    }
  }
  return found;
}

/**
 * Sorts writes by their time. Those of one page stay in the order of their ids, whatever its clock did.
 * @param {Write[]} writes
 */
export function inOrder(writes) {
  const latest = new Map();
  return writes
    .sort((one, other) => one.id - other.id || (one.index ?? 0) - (other.index ?? 0))
    .map((write) => {
      const time = Math.max(write.stamp.time, latest.get(write.page) ?? 0);
      latest.set(write.page, time);
      return { write, time };
    })
    .sort((one, other) => one.time - other.time)
    .map(({ write }) => write);
}

/**
 * Returns the secret of the guest that has unsent writes, if localStorage lacks it. That storage can be full,
 * and browsers write it to the disk only after some seconds.
 */
export async function forgottenGuest() {
  if (!globalThis.document || attempt(() => localStorage.zyre)) return;
  const keys = [...(await load("")).keys()];
  return keys.map((key) => key.match(/"\] browser ([0-9a-f]{32})/)?.[1]).find(Boolean);
}

/** The unsent writes of one guest for one link, from all its tabs. */
export class UnsentWrites {
  #place;
  #earlierPlace;
  #sitePlace;
  /** @type {Map<string, { text: string, names: Set<string> }>} items of the earlier form, with their unsent writes */
  #earlier = new Map();

  /** @param {{ site: URL, key: string, guest: string, isOfTab: boolean }} owner */
  constructor({ site, key, guest, isOfTab }) {
    this.guest = guest;
    this.#sitePlace = placeOf(site, "").slice(0, -'""] '.length);
    this.#place = `${placeOf(site, key)}${isOfTab ? "tab" : "browser"} ${guest} `;
    this.#earlierPlace = `${EARLIER}${JSON.stringify([guest.slice(0, 8), key]).slice(0, -1)},`;
  }

  /**
   * @param {Write} write
   * @param {boolean} isUrgent
   */
  put(write, isUrgent) {
    store(this.#place + nameOf(write), toJson(write), isUrgent);
  }

  /** @param {Write} write */
  has(write) {
    return !failed.has(this.#place + nameOf(write));
  }

  /** Whether the browser had no room for a write. */
  get hasGaps() {
    return [...failed].some((key) => key.startsWith(this.#place));
  }

  /** @param {Write} write */
  delete(write) {
    store(this.#place + nameOf(write), null);
    for (const [item, { text, names }] of this.#earlier) {
      if (!names.delete(nameOf(write)) || names.size) continue;
      this.#earlier.delete(item);
      if (localStorage[item] === text) localStorage.removeItem(item); // its page may still be open, and have added to it
    }
  }

  /** Returns all writes in the order in which they were made, and the texts of damaged ones, which it deletes. */
  async load() {
    const stored = await load(this.#place);
    const { writes, damaged } = this.#loadEarlier();
    for (const [key, text] of stored) {
      const write = attempt(() => parseJson(text));
      if (attempt(() => isWhole(write)) && key === this.#place + nameOf(write)) {
        writes.push(write);
      } else {
        damaged.push(text);
        store(key, null);
      }
    }
    return { writes: inOrder([...new Map(writes.map((write) => [nameOf(write), write])).values()]), damaged };
  }

  /**
   * Returns the writes and messages for this address that this page must not send, because they are of another link or
   * guest. Each is returned once in this browser, and stays for a page that may send it.
   * @param {() => Promise<unknown>} pause gives living tabs the time to send theirs
   * @returns {Promise<unknown[]>}
   */
  async stranded(pause) {
    const note = `${this.#sitePlace} reported`;
    const before = [...(await this.#loadForeign()).keys()];
    if (!before.length) return [];
    await pause();
    const texts = await this.#loadForeign();
    const reported = attempt(() => new Set(JSON.parse(texts.get(note) ?? "")));
    const keys = before.filter((key) => key !== note && texts.has(key));
    store(note, keys.length ? JSON.stringify(keys) : null);
    return keys.filter((key) => !reported?.has(key)).map((key) => attempt(() => parseJson(texts.get(key) ?? "")));
  }

  async #loadForeign() {
    const texts = new Map([...(await load(this.#sitePlace))].filter(([key]) => !key.startsWith(this.#place.trimEnd())));
    for (const [item, text] of localItems(EARLIER)) {
      const writes = item.startsWith(this.#earlierPlace) ? [] : attempt(() => readEarlierForm(item, text));
      for (const write of writes ?? []) texts.set(nameOf(write), toJson(write));
    }
    return texts;
  }

  #loadEarlier() {
    /** @type {Write[][]} */
    const lists = [];
    const damaged = [];
    for (const [item, text] of localItems(this.#earlierPlace)) {
      const writes = attempt(() => readEarlierForm(item, text));
      if (!attempt(() => writes.every(isWhole))) {
        damaged.push(text);
        localStorage.removeItem(item);
        continue;
      }
      lists.push(writes);
      if (this.#earlier.get(item)?.text !== text) this.#earlier.set(item, { text, names: new Set(writes.map(nameOf)) });
    }
    return { writes: lists.flat(), damaged };
  }
}
