// The subscriptions of a room to topics: see docs/reference/web.md. The gateway matches the patterns.
import { safely } from "./zyre-store.js";

/** @typedef {(value: any, message: import("./zyre.js").Publication) => unknown} Listener */
/** @typedef {import("./zyre.js").Events["shout"] & { patterns: string[] }} Frame */

const MOST_PATTERNS = 64;

export class Topics {
  /** @type {Set<{ pattern: string, listener: Listener, hasWarned?: boolean }>} */
  #subscriptions = new Set();
  #wasUsed = false;
  #link;

  /** @param {{ tell: (type: string, fields: object) => void }} link */
  constructor(link) {
    this.#link = link;
  }

  get #patterns() {
    return new Set([...this.#subscriptions].map(({ pattern }) => pattern));
  }

  /** @type {(pattern: string, listener: Listener) => () => void} */
  subscribe(pattern, listener) {
    if (typeof listener !== "function") throw new TypeError("subscribe(pattern, listener) needs a function");
    if (this.#patterns.add(pattern).size > MOST_PATTERNS) throw new RangeError(`over ${MOST_PATTERNS} patterns`);
    const own = { pattern, listener };
    this.#subscriptions.add(own);
    this.#wasUsed = true;
    this.#tell();
    return () => void (this.#subscriptions.delete(own) && this.#tell());
  }

  onWelcome() {
    if (this.#wasUsed) this.#tell(); // even an empty list, because the last subscription may have ended while offline
  }

  #tell() {
    this.#link.tell("subscribe", { patterns: [...this.#patterns] });
  }

  /** @param {Frame} frame */
  receive({ patterns, json, group, name, peer }) {
    for (const own of [...this.#subscriptions]) {
      if (!patterns.includes(own.pattern) || !this.#subscriptions.has(own)) continue;
      if (json !== undefined) {
        safely(() => own.listener(json, { topic: group, sender: name, peer }));
      } else if (!own.hasWarned) {
        own.hasWarned = true;
        console.warn(`The subscription to ${own.pattern} skips a message of ${name} to ${group}: it is no JSON.`);
      }
    }
  }
}
