// The subscriptions of a room to topics: see docs/reference/web.md. The gateway matches the patterns.
import { safely } from "./zyre-store.js";

/** @typedef {(value: any, message: import("./zyre.js").Publication) => unknown} Listener */
/** @typedef {{ patterns: string[], retained?: "first" | "update", age?: number }} Matched */
/** @typedef {import("./zyre.js").Events["shout"] & Matched} Frame */
/** @typedef {{ peer: string, text: string | undefined, time: number }} Value */

const MOST_PATTERNS = 64;
/** Number of topics for which a subscription remembers its last value. */
const MOST_TOPICS = 50000;

/** Whether a retained value is news after the last value of its topic. The gateway cannot always tell: it doesn't know
 * the single listeners of a pattern, nor what the page has got in an earlier session.
 * @type {(value: Value, kind: string, last: Value | undefined) => boolean} */
const isNews = (value, kind, last) => {
  if (!last) return true;
  return last.peer === value.peer ? kind === "update" && last.text !== value.text : last.time < value.time;
};

export class Topics {
  /** @type {Set<{ pattern: string, listener: Listener, last: Map<string, Value>, hasWarned?: boolean }>} */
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
    const own = { pattern, listener, last: new Map() };
    const again = this.#patterns.has(pattern) ? [pattern] : [];
    this.#subscriptions.add(own);
    this.#wasUsed = true;
    this.#tell(again);
    return () => void (this.#subscriptions.delete(own) && this.#tell());
  }

  /** @param {boolean} isFresh whether the gateway has begun a new session */
  onWelcome(isFresh) {
    // A listener without values may have been added while the page was offline.
    const again = [...this.#subscriptions].filter(({ last }) => isFresh || !last.size).map(({ pattern }) => pattern);
    // Send even an empty list, because the last subscription may have ended while offline.
    if (this.#wasUsed) this.#tell([...new Set(again)]);
  }

  /** @param {string[]} again the patterns for which the gateway should repeat the retained values */
  #tell(again = []) {
    this.#link.tell("subscribe", { patterns: [...this.#patterns], ...(again.length ? { again } : {}) });
  }

  /** @param {Frame} frame */
  receive({ patterns, json, group, name, peer, text, retained, age = 0 }) {
    const value = { peer, text, time: Date.now() - age * 1000 };
    for (const own of [...this.#subscriptions]) {
      if (!patterns.includes(own.pattern) || !this.#subscriptions.has(own)) continue;
      if (retained && !isNews(value, retained, own.last.get(group))) continue;
      own.last.set(group, value);
      if (own.last.size > MOST_TOPICS) own.last.delete(own.last.keys().next().value ?? group);
      if (json !== undefined) {
        safely(() => own.listener(json, { topic: group, sender: name, peer, retained: Boolean(retained) }));
      } else if (!own.hasWarned) {
        own.hasWarned = true;
        console.warn(`The subscription to ${own.pattern} skips a message of ${name} to ${group}: it is no JSON.`);
      }
    }
  }
}
