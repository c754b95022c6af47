// The values of a shared state, which throw if a page assigns to them.
//
// A frozen object ignores an assignment in a script outside strict mode, and structuredClone() refuses a Proxy. So
// existing properties have setters that throw, and a Proxy in the chain of prototypes refuses new properties.
import { freeze, GUARDS } from "./zyre-values.js";

// A setter takes about 150 bytes. A longer array of numbers or arrays, such as the points of a drawing, is only frozen.
const LONGEST_SERIES = 32;

/** @returns {never} */
export function refuse() {
  throw new TypeError("Shared data is read-only. Change a copy from structuredClone(), and write it with set().");
}

/**
 * Returns a prototype that refuses new properties.
 * @param {ObjectConstructor | ArrayConstructor} type
 * @param {(key: string) => void} [onMissing] is called if a script looks for a property that the object lacks
 * @returns {object}
 */
export function guardOf(type, onMissing) {
  const target = Object.create(type.prototype, {
    constructor: { value: type }, // libraries recognise a plain object by this
    [Symbol.for("nodejs.util.inspect.custom")]: {
      value() {
        return Array.isArray(this) ? [...this] : { ...this };
      },
    },
  });
  /** @type {ProxyHandler<object>} */
  const traps = { set: refuse };
  if (onMissing) {
    /** @param {string | symbol} key */
    const noted = (key) => {
      if (typeof key === "string") onMissing(key);
      return key;
    };
    traps.get = (_, key, receiver) => Reflect.get(target, noted(key), receiver);
    traps.has = (_, key) => noted(key) in target;
  }
  const guard = new Proxy(target, traps);
  GUARDS.add(guard);
  return guard;
}

const OBJECT = guardOf(Object);
const ARRAY = guardOf(Array);

/**
 * Returns the descriptor of a property that refuses assignments.
 * @param {() => unknown} get
 * @returns {PropertyDescriptor}
 */
export const readOnlyProperty = (get) => ({ get, set: refuse, enumerable: true });

/** @param {unknown[]} array */
const isSeries = (array) =>
  array.length > LONGEST_SERIES && array.every((part) => typeof part === "number" || Array.isArray(part));

/**
 * Returns parsed JSON as a read-only value.
 * @param {any} value
 * @returns {any}
 */
export function readOnly(value) {
  if (!value || typeof value !== "object") return value;
  const isArray = Array.isArray(value);
  if (isArray && isSeries(value)) return freeze(value);
  const guarded = isArray ? Object.setPrototypeOf([], ARRAY) : Object.create(OBJECT);
  for (const key of Object.keys(value)) {
    const part = readOnly(value[key]);
    const property = readOnlyProperty(() => part);
    Object.defineProperty(guarded, key, property);
  }
  return Object.freeze(guarded);
}
