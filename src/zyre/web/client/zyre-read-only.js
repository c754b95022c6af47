// The values of a shared state, which throw if a page assigns to them.
//
// A frozen object ignores an assignment in a script outside strict mode, and structuredClone() refuses a Proxy. So each
// property has a setter that throws. The prototypes stay the usual ones, because libraries take only plain objects.
import { freeze } from "./zyre-values.js";

// A setter takes about 150 bytes. A longer array of numbers or arrays, such as the points of a drawing, is only frozen.
const LONGEST_SERIES = 32;

/** @returns {never} */
export function refuse() {
  throw new TypeError("Shared data is read-only. Change a copy from structuredClone(), and write it with set().");
}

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
  const guarded = isArray ? [] : {};
  for (const key of Object.keys(value)) {
    const part = readOnly(value[key]);
    const property = readOnlyProperty(() => part);
    Object.defineProperty(guarded, key, property);
  }
  return Object.freeze(guarded);
}
