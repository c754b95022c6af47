// The values in stores: frozen copies of JSON, and objects in which any text is an ordinary key.
import { encode } from "./zyre-connection.js";
import { fitsNumber, toJson } from "./zyre-json.js";
import { RoomError } from "./zyre-store.js";

const DEEPEST = 100; // levels of a value; Python reads JSON recursively
const KINDS = "texts, numbers, true, false, null, arrays and plain objects";

/**
 * Like `object[key] = value`, but "__proto__" is a key like any other.
 * @param {Record<string, unknown>} object
 * @param {string} key
 * @param {unknown} value
 */
export function setOwn(object, key, value) {
  if (key !== "__proto__") object[key] = value;
  else Object.defineProperty(object, key, { value, enumerable: true, configurable: true, writable: true });
}

/**
 * Freezes parsed JSON in place.
 * @template T
 * @param {T} value
 * @returns {T}
 */
export function freeze(value) {
  if (!value || typeof value !== "object" || ArrayBuffer.isView(value) || Object.isFrozen(value)) return value;
  for (const part of Object.values(value)) freeze(part);
  return Object.freeze(value);
}

/**
 * Whether a value is an object without a class. It may come from another frame.
 * @param {unknown} value
 * @returns {value is Record<string, any>}
 */
export function isPlain(value) {
  if (value === null || typeof value !== "object") return false;
  const prototype = Object.getPrototypeOf(value);
  return !prototype || !Object.getPrototypeOf(prototype);
}

/** @param {any} value */
const kindOf = (value) =>
  typeof value === "number" || value === undefined ? `${value}` : `a ${value.constructor?.name ?? typeof value}`;

/**
 * Returns a frozen copy of a value, and its size as JSON. Throws if JSON would change or drop a part of it.
 * @param {string} key names the value in an error
 * @param {unknown} value
 * @param {number} longest in bytes
 * @returns {[any, number]}
 */
export function checked(key, value, longest = 65536) {
  /** @type {(why: string, reason: string) => Error} */
  const refusal = (why, reason) => new RoomError(why, `${JSON.stringify(key)} was not written: ${reason}.`, key);
  let parts = 0;

  /** @type {(part: unknown, depth: number) => unknown} */
  const copy = (part, depth) => {
    if (++parts > longest) throw refusal("size", `the value has over ${longest} bytes`);
    if (part === null || typeof part === "string" || typeof part === "boolean") return part;
    if (typeof part === "number" && Number.isFinite(part)) return part + 0; // JSON has no -0
    if (typeof part === "bigint") return fitsNumber(part) ? Number(part) : part; // as other pages will read it
    if (depth > DEEPEST) throw refusal("value", `the value contains itself, or has over ${DEEPEST} levels`);
    if (Array.isArray(part)) return Array.from(part, (one) => copy(one, depth + 1));
    if (!isPlain(part)) throw refusal("value", `JSON cannot express ${kindOf(part)}; use ${KINDS}`);
    const fields = Object.entries(part).filter(([, one]) => one !== undefined);
    return Object.fromEntries(fields.map(([name, one]) => [name, copy(one, depth + 1)]));
  };

  const own = value instanceof Uint8Array ? new Uint8Array(value) : copy(value, 0);
  const size = own instanceof Uint8Array ? own.length + 1 : encode(toJson(own)).length;
  if (size > longest) throw refusal("size", `the value has ${size} bytes; the limit is ${longest}`);
  return [freeze(own), size];
}

/**
 * Returns a text that UTF-8 can express: each half of a character becomes the stand-in of half_characters.py.
 * @param {string} text
 */
export const withStandIns = (text) =>
  text.replace(/\p{Surrogate}/gu, (half) => {
    const number = half.charCodeAt(0) - 0xd800;
    return String.fromCodePoint(0xfffd, 0xe0100 + (number >> 6), 0xe0100 + (number & 63));
  });

/**
 * Like encodeURIComponent, which throws for half a character.
 * @param {unknown} text
 */
export const inAddress = (text) => encodeURIComponent(withStandIns(`${text}`));

/**
 * Returns the query of an address.
 * @param {any} fields an object, or anything else that URLSearchParams takes
 */
export function queryOf(fields) {
  if (!isPlain(fields)) return new URLSearchParams(fields);
  return new URLSearchParams(Object.entries(fields).map((pair) => pair.map((text) => withStandIns(`${text}`))));
}

let lastIdTime = 0;

/**
 * Returns a unique key of 19 letters and digits. Keys of later moments sort behind those of earlier ones.
 * @param {number} now in seconds
 */
export function newId(now) {
  lastIdTime = Math.max(lastIdTime + 1, Math.round(now * 1000));
  const chance = Array.from(crypto.getRandomValues(new Uint8Array(10)), (byte) => (byte % 32).toString(32));
  return lastIdTime.toString(36).padStart(9, "0") + chance.join("");
}
