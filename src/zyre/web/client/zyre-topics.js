// The subscriptions of a room to topics: see docs/reference/web.md. The gateway matches the patterns.
import { RoomError, safely } from "./zyre-store.js";

/** @typedef {(value: any, message: import("./zyre.js").Publication) => unknown} Listener */
/** @typedef {import("./zyre.js").Events["shout"] & { patterns: string[] }} Frame */

const MOST_PATTERNS = 64;
const TOO_OLD = "The host runs an earlier version of zyre, without subscriptions for pages.";

export class Topics {
  /** @type {Set<{ pattern: string, listener: Listener, hasWarned?: boolean }>} */
  #subscriptions = new Set();
  #isSupported = false;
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
    if (!this.#isSupported) throw new RoomError("store", TOO_OLD);
    if (this.#patterns.add(pattern).size > MOST_PATTERNS) throw new RangeError(`over ${MOST_PATTERNS} patterns`);
    const own = { pattern, listener };
    this.#subscriptions.add(own);
    this.#wasUsed = true;
    this.#tell();
    return () => void (this.#subscriptions.delete(own) && this.#tell());
  }

  /** @param {boolean} isSupported whether this gateway knows subscriptions */
  onWelcome(isSupported) {
    this.#isSupported = isSupported;
    if (!isSupported && this.#subscriptions.size) console.warn(TOO_OLD);
    if (this.#wasUsed) this.#tell(); // even an empty list, because the last subscription may have ended while offline
  }

  #tell() {
    if (this.#isSupported) this.#link.tell("subscribe", { patterns: [...this.#patterns] });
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
