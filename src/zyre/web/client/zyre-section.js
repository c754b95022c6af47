// One section of a shared state: its plain keys, a map, or the parts of a counter.
//
// A page shows the gateway's items, and above them its own writes that are not answered yet.
import { toJson } from "./zyre-json.js";
import { Snapshots } from "./zyre-snapshots.js";
import { makeStore } from "./zyre-store.js";
import { Tally } from "./zyre-tally.js";
import { setOwn } from "./zyre-values.js";

/** @import { Pair, Write } from "./zyre-unsent.js" */
/** @typedef {{ value: any, name?: string, uuid?: string }} Written */
/** @typedef {Written & { time: number }} Item */

const VERSIONS = 2 ** 48; // the version of a section is the sum of its times, modulo this
const COMPUTED = ["number", "bigint", "object"];

/** @type {(one: unknown, other: unknown) => boolean} */
const isEqual = (one, other) => one === other || toJson(one) === toJson(other);

export class Section {
  /** @type {Map<string, Item>} the gateway's */
  items = new Map();
  /** @type {Snapshots | undefined} */
  #confirmed;
  /** @type {Map<string, Written & { write: Write }>} not answered yet; the value of a deletion is undefined */
  #own = new Map();
  /** @type {string[] | undefined} the sorted keys, with some that were deleted since; undefined after a new key */
  #sorted;
  #version = 0;
  #wasRead = false; // in the present step of the page's script
  #touch;
  #onChange;
  /** @type {Tally | undefined} */
  #tally;

  /**
   * @param {string} name
   * @param {() => void} onChange
   */
  constructor(name, onChange) {
    this.name = name;
    this.isCounter = name.startsWith("+");
    const sum = () => this.keys().reduce((sum, key) => sum + this.get(key), 0);
    const everything = () => (this.isCounter ? [] : this.keys().map((key) => this.#change(key)));
    const [store, touch, follow] = makeStore(this.isCounter ? sum : () => this.#data(), everything, onChange);
    this.store = store;
    this.follow = follow;
    this.#touch = touch;
    this.#onChange = onChange;
  }

  get tally() {
    this.#tally ??= new Tally(this, this.#onChange);
    return this.#tally;
  }

  forgetCounts() {
    this.#tally?.clear();
  }

  /** The values of the gateway's items. Only pages that decide from them keep this copy. */
  get confirmed() {
    if (this.#confirmed) return this.#confirmed;
    this.#confirmed = new Snapshots();
    for (const [key, { value }] of this.items) this.#confirmed.set(key, value);
    return this.#confirmed;
  }

  /** Returns the data for the page's script. */
  read() {
    if (!this.#wasRead) queueMicrotask(() => (this.#wasRead = false));
    this.#wasRead = true;
    return this.store.data;
  }

  /**
   * Returns the times of the items from which a write may have been computed, as in `set({ n: data.n + 1 })`. We can't
   * see which keys of a plain object were read, so this covers each number, list and object that follows a read.
   * @param {Pair[]} values
   */
  basesOf(values) {
    if (!this.#wasRead) return undefined;
    const computed = values.filter(([, value]) => value !== null && COMPUTED.includes(typeof value));
    /** @param {string} key */
    const baseOf = (key) => {
      const earlier = this.#own.get(key)?.write.bases; // that write hides the items that have arrived since
      return earlier && Object.hasOwn(earlier, key) ? earlier[key] : this.version(key);
    };
    return computed.length ? Object.fromEntries(computed.map(([key]) => [key, baseOf(key)])) : undefined;
  }

  /** @param {string} key */
  get(key) {
    return (this.#own.get(key) ?? this.items.get(key))?.value;
  }

  #data() {
    /** @type {Record<string, unknown>} */
    const data = {};
    for (const key of this.#sortedKeys()) {
      const value = this.get(key);
      if (value !== undefined) setOwn(data, key, value);
    }
    return data;
  }

  /** Sorted, so that all phones show the same order. */
  #sortedKeys() {
    this.#sorted ??= [...this.items.keys(), ...[...this.#own.keys()].filter((key) => !this.items.has(key))].sort();
    return this.#sorted;
  }

  keys() {
    return this.#sortedKeys().filter((key) => this.get(key) !== undefined);
  }

  /** @param {string | null} key null for the whole section */
  version(key) {
    return key === null ? this.#version : (this.items.get(key)?.time ?? 0);
  }

  /**
   * Takes an item of the gateway.
   * @param {string} key
   * @param {Item} [item] undefined deletes
   * @param {string} [loser] a guest that must be told if the item replaces its value
   */
  put(key, item, loser) {
    const before = this.items.get(key);
    if (before?.time === item?.time && before?.uuid === item?.uuid && isEqual(before?.value, item?.value)) return;
    if (!before) this.#sorted = undefined;
    if (item) this.items.set(key, item);
    else this.items.delete(key);
    this.#confirmed?.set(key, item?.value);
    this.#tally?.touch();
    this.#version = (this.#version + (item?.time ?? 0) + VERSIONS - ((before?.time ?? 0) % VERSIONS)) % VERSIONS;
    const isLost = loser && before?.uuid === loser && item?.uuid !== loser;
    if (!this.#own.has(key)) this.#announce(key, isLost ? { lost: before.value } : undefined);
  }

  /**
   * Shows a value that is not answered yet, unless a later write is shown.
   * @param {string} key
   * @param {Written & { write: Write }} own
   */
  show(key, own) {
    if ((this.#own.get(key)?.write.at ?? 0) > (own.write.at ?? 0)) return;
    if (!this.items.has(key)) this.#sorted = undefined;
    this.#own.set(key, own);
    this.#announce(key);
  }

  /**
   * Shows the gateway's item again, unless a later write is shown.
   * @param {string} key
   * @param {Write} write
   * @param {boolean} hasFailed
   */
  settle(key, write, hasFailed) {
    const own = this.#own.get(key);
    if (own?.write !== write) return;
    this.#own.delete(key);
    const isLostUpdate = hasFailed && write.bases; // two increments of one number have equal results
    if (isLostUpdate || !isEqual(own.value, this.get(key))) {
      this.#announce(key, hasFailed ? { lost: own.value } : undefined);
    }
  }

  /** @param {string} key */
  #change(key) {
    const { value, name, uuid } = this.#own.get(key) ?? this.items.get(key) ?? {};
    return { key, value, name, uuid };
  }

  /**
   * @param {string} key
   * @param {{ lost: unknown }} [more]
   */
  #announce(key, more) {
    const change = this.#change(key);
    this.#tally?.touch();
    this.#touch(this.isCounter ? [] : [more ? { ...change, ...more } : change]);
  }
}
