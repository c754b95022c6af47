// One section of a shared state: its plain keys, a map, or the parts of a counter.
//
// A page shows the gateway's items, and above them its own writes that are not answered yet.
import { LentBytes } from "./zyre-bytes.js";
import { toJson } from "./zyre-json.js";
import { readOnlyProperty } from "./zyre-read-only.js";
import { Reads } from "./zyre-reads.js";
import { Snapshots } from "./zyre-snapshots.js";
import { makeStore } from "./zyre-store.js";
import { Tally } from "./zyre-tally.js";

/** @import { Pair, Write } from "./zyre-unsent.js" */
/** @import { Version } from "./zyre-reads.js" */
/** @typedef {Version & { name?: string, uuid?: string, property?: PropertyDescriptor }} Item */

const VERSIONS = 2 ** 48; // the version of a section is the sum of its times, modulo this
const MISSING = { value: undefined, time: 0 };

/** @type {(one: unknown, other: unknown) => boolean} */
const isEqual = (one, other) => one === other || toJson(one) === toJson(other);

export class Section {
  /** @type {Map<string, Item>} the gateway's */
  items = new Map();
  /** @type {Snapshots | undefined} */
  #confirmed;
  /** @type {Map<string, Item & { write: Write }>} not answered yet; the value of a deletion is undefined */
  #own = new Map();
  /** @type {string[] | undefined} the sorted keys, with some that were deleted since; undefined after a new key */
  #sorted;
  #version = 0;
  #reads = new Reads();
  #touch;
  #onChange;
  /** @type {Tally | undefined} */
  #tally;

  /**
   * @param {string} name
   * @param {() => void} onChange
   * @param {ConstructorParameters<typeof LentBytes>[0]} onChangedBytes
   */
  constructor(name, onChange, onChangedBytes) {
    this.name = name;
    this.bytes = new LentBytes(onChangedBytes);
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
    for (const [key, item] of this.items) this.#confirm(key, item);
    return this.#confirmed;
  }

  /**
   * @param {string} key
   * @param {Item} [item]
   */
  #confirm(key, item) {
    this.#confirmed?.set(key, item?.value instanceof Uint8Array ? () => this.bytes.lend(key, item) : item?.value);
  }

  /** Returns the data for the page's script. */
  read() {
    const { data } = this.store;
    this.#reads.noteData(data);
    return data;
  }

  /** @param {(data: any, changes: any[]) => void} listener */
  subscribe(listener) {
    this.#reads.noteListener();
    return this.store.subscribe(listener);
  }

  /**
   * Returns the times of the items from which a write may have been computed, as in `set({ n: data.n + 1 })`. No write
   * of a later step rests on the reads of these keys so far.
   * @param {Pair[]} values
   */
  takeBases(values) {
    this.bytes.forget(values.map(([key]) => key));
    const bases = values.flatMap((pair) => {
      const [key] = pair;
      const version = this.#reads.take(pair, this.#missing(key));
      return version ? [[key, version.time]] : [];
    });
    return bases.length ? Object.fromEntries(bases) : undefined;
  }

  /** @param {string} key */
  #missing(key) {
    const own = this.#own.get(key);
    return own && own.value === undefined ? own : MISSING;
  }

  /** @param {string} key */
  get(key) {
    return (this.#own.get(key) ?? this.items.get(key))?.value;
  }

  #data() {
    /** @type {Record<string, unknown>} */
    const data = {};
    for (const key of this.#sortedKeys()) {
      const item = this.#own.get(key) ?? this.items.get(key);
      if (item?.value === undefined) continue;
      item.property ??= this.#propertyOf(key, item);
      Object.defineProperty(data, key, item.property);
    }
    return data;
  }

  /**
   * @param {string} key
   * @param {Item} item
   */
  #propertyOf(key, item) {
    return readOnlyProperty(() => {
      this.#reads.note(key, item);
      return item.value instanceof Uint8Array ? this.bytes.lend(key, item) : item.value;
    });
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
    this.#confirm(key, item);
    if (!item) this.bytes.release(key);
    this.#tally?.touch();
    this.#version = (this.#version + (item?.time ?? 0) + VERSIONS - ((before?.time ?? 0) % VERSIONS)) % VERSIONS;
    const isLost = loser && before?.uuid === loser && item?.uuid !== loser;
    if (!this.#own.has(key)) this.#announce(key, isLost ? { lost: before.value } : undefined);
  }

  /**
   * Shows a value that is not answered yet, unless a later write is shown.
   * @param {string} key
   * @param {Omit<Item, "time"> & { write: Write }} own
   */
  show(key, own) {
    if ((this.#own.get(key)?.write.at ?? 0) > (own.write.at ?? 0)) return;
    if (!this.items.has(key)) this.#sorted = undefined;
    // The write hides the items that arrive before its answer, so a write that is computed from it has the same base.
    const { bases = {} } = own.write;
    const time = Object.hasOwn(bases, key) ? bases[key] : (this.#own.get(key)?.time ?? this.version(key));
    this.#own.set(key, { ...own, time });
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
    } else {
      own.time = this.version(key); // `data` keeps this entry
    }
  }

  /** @param {string} key */
  #change(key) {
    const item = this.#own.get(key) ?? this.items.get(key);
    const change = { key, value: item?.value, name: item?.name, uuid: item?.uuid };
    if (!(item?.value instanceof Uint8Array)) return change;
    return Object.defineProperty(change, "value", { get: () => this.bytes.lend(key, item) });
  }

  /**
   * @param {string} key
   * @param {{ lost: unknown }} [more]
   */
  #announce(key, more) {
    const change = this.#change(key);
    this.#tally?.touch();
    this.#touch(this.isCounter ? [] : [Object.assign(change, more)]);
  }
}
