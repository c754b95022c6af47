// The argument of the function in set(function): a frozen view with sorted keys, which notes the keys that are read.
//
// Copying 45,000 keys for each decision would stall a phone. So snapshots share one base, have their own few changes
// above it, and fill themselves only if the page lists their keys.
import { refuse } from "./zyre-read-only.js";
import { setOwn } from "./zyre-values.js";

const MOST_CHANGES = 256; // each snapshot copies the changes; with more, one copy of the base is cheaper

/** @typedef {Readonly<Record<string, any>>} Data */
/** @typedef {{ base: Map<string, unknown>, changes: Map<string, unknown> }} Layers undefined in `changes` deletes */

/** @type {(layers: Layers, key: string) => unknown} */
function valueIn({ base, changes }, key) {
  const value = (changes.has(key) ? changes : base).get(key);
  return typeof value === "function" ? value() : value;
}

/** @type {(target: Record<string, unknown>, layers: Layers) => Data} */
function fill(target, layers) {
  if (!Object.isExtensible(target)) return target;
  const added = [...layers.changes.keys()].filter((key) => !layers.base.has(key));
  // Sorted, so that all phones show the same order.
  for (const key of [...layers.base.keys(), ...added].sort()) {
    const value = valueIn(layers, key);
    if (value !== undefined) setOwn(target, key, value);
  }
  return Object.freeze(target);
}

/**
 * @param {Layers} layers
 * @param {(key: string | null) => void} onRead gets null if the keys are listed
 * @param {boolean} hasMethods whether names such as `hasOwnProperty` are methods while they are no keys
 * @returns {Data}
 */
function lazyView(layers, onRead, hasMethods) {
  /** @type {Record<string | symbol, unknown>} */
  const target = {};
  const filled = () => fill(target, layers);
  /** @param {string | symbol} key */
  const read = (key) => {
    if (typeof key === "symbol") return;
    onRead(key);
    return valueIn(layers, key);
  };
  return new Proxy(target, {
    get(_, key) {
      const value = read(key);
      return value === undefined && hasMethods ? target[key] : value;
    },
    has: (_, key) => read(key) !== undefined,
    getOwnPropertyDescriptor(_, key) {
      const value = read(key);
      return value === undefined ? undefined : { value, enumerable: true, configurable: Object.isExtensible(target) };
    },
    ownKeys() {
      onRead(null);
      return Reflect.ownKeys(filled());
    },
    isExtensible: () => Reflect.isExtensible(filled()),
    preventExtensions: () => Reflect.preventExtensions(filled()),
    defineProperty: (_, key, description) => Reflect.defineProperty(filled(), key, description),
    deleteProperty: (_, key) => Reflect.deleteProperty(filled(), key),
    set: refuse,
    setPrototypeOf: () => false,
  });
}

/** Values by key, from which snapshots can be taken. */
export class Snapshots {
  /** @type {Layers} */
  #layers = { base: new Map(), changes: new Map() };
  #isBaseShared = false;

  /**
   * @param {string} key
   * @param {unknown} value undefined deletes; a function returns the value at each read
   */
  set(key, value) {
    const { base, changes } = this.#layers;
    if (this.#isBaseShared) changes.set(key, value);
    else if (value === undefined) base.delete(key);
    else base.set(key, value);
    if (!this.#isBaseShared || changes.size <= MOST_CHANGES) return;
    this.#layers = { base: new Map(base), changes: new Map() };
    this.#isBaseShared = false;
    for (const change of changes) this.set(...change);
  }

  #share() {
    this.#isBaseShared = true;
    return { base: this.#layers.base, changes: new Map(this.#layers.changes) };
  }

  /**
   * Calls a function with a snapshot, and returns its result and the keys that it has read; null stands for all.
   * @template T
   * @param {(data: Data) => T} choose
   * @returns {[T, Set<string | null>]}
   */
  watch(choose) {
    const reads = new Set();
    /** @param {boolean} hasMethods */
    const run = (hasMethods) => choose(lazyView(this.#share(), (key) => reads.add(key), hasMethods));
    try {
      return [run(false), reads];
    } catch (error) {
      // "toString" is a free word like any other, unless the function calls it.
      const hasReadMethod = [...reads].some((key) => key in Object.prototype);
      if (error instanceof TypeError && hasReadMethod) return [run(true), reads];
      throw error;
    }
  }
}
