// map.tally: counts the entries of guests, as tally.py does. In a crowd, the gateway sends the counts of the others.
import { toJson } from "./zyre-json.js";
import { makeStore } from "./zyre-store.js";

/** @typedef {"values" | "items" | "names" | "guests"} Kind */
/** @typedef {[none: null, section: string, kind: Kind, value: unknown, count?: number, rank?: number]} CountItem */
/** @typedef {{ items: Map<string, { value: unknown }>, keys(): string[], get(key: string): unknown }} Entries */

/** Returns the uuid in the key "UUID" or "UUID NAME". @param {string} key */
export const ownerOf = (key) => /^[0-9A-F]{32}(?= |$)/.exec(key)?.[0];

/** Returns the counts to which an entry adds one. @type {(key: string, value: unknown) => [Kind, unknown][]} */
function marksOf(key, value) {
  const owner = ownerOf(key);
  if (owner !== key) return owner ? [["names", key.slice(owner.length + 1)]] : [];
  const counted = [...new Set([value].flat())].filter((one) => typeof one !== "object" && one !== "");
  /** @type {[Kind, unknown][]} */
  const marks = counted.map((one) => [Array.isArray(value) ? "items" : "values", one]);
  return marks.length ? [...marks, ["guests", null]] : [];
}

export class Tally {
  /** @type {Map<string, { kind: Kind, value: unknown, count: number, rank: number }>} the gateway's */
  #counts = new Map();

  /** @param {Entries} section @param {() => void} onChange */
  constructor(section, onChange) {
    const [store, touch] = makeStore(() => this.#data(section), undefined, onChange);
    this.store = store;
    this.touch = touch;
  }

  /** @param {CountItem} item */
  put([, , kind, value, count, rank = 0]) {
    const key = toJson([kind, value]);
    if (count) this.#counts.set(key, { kind, value, count, rank });
    else this.#counts.delete(key);
    this.touch();
  }

  clear() {
    this.#counts.clear();
    this.touch();
  }

  /** Replaces the confirmed entries in the gateway's counts by those that the page shows. @param {Entries} section */
  #data(section) {
    const maps = { values: new Map(), items: new Map(), names: new Map(), guests: new Map() };
    /** @type {(key: string, entry: unknown, amount: number) => void} */
    const add = (key, entry, amount) => {
      for (const [kind, value] of marksOf(key, entry)) {
        maps[kind].set(value, Math.max(0, (maps[kind].get(value) ?? 0) + amount)); // the gateway may not list the value
      }
    };
    const ranked = [...this.#counts.values()].sort((one, other) => one.rank - other.rank);
    for (const { kind, value, count } of ranked) maps[kind].set(value, count);
    for (const [key, { value }] of section.items) add(key, value, -1);
    for (const key of section.keys()) add(key, section.get(key), 1);
    for (const map of Object.values(maps)) for (const [value, count] of map) if (!count) map.delete(value);
    return { ...maps, guests: maps.guests.get(null) ?? 0 };
  }
}
