// This tab's copy of the fields that all tabs of its guest show. web/connection/shown_fields.py has the rules.
import { toJson } from "./zyre-json.js";
import { RoomError } from "./zyre-store.js";
import { checked, isPlain } from "./zyre-values.js";

/** @typedef {import("./zyre-time.js").Stamp} Stamp */
/** @typedef {Record<string, unknown>} Fields */
/** @typedef {[name: string, stamp: number, value?: unknown]} Change Without a value, the field was removed. */

const RESERVED = ["uuid", "name", "color", "away"];
const REMOVED = 8; // removed fields are remembered up to this multiple of the size limit, as in the gateway
const OVERHEAD = 24; // bytes that a removed field takes in a frame, without its name

export class ShownFields {
  /** @type {Map<string, Change>} */
  #changes = new Map();
  /** @type {Map<string, Change>} The last change of each field by this page. */
  #own = new Map();
  /** @type {Set<string>} */
  #unsent = new Set();
  /** @type {Map<string, { made: Stamp, change: Change }>} Changes from before the clock knew of a sleep. */
  #doubtful = new Map();
  #latest = 0;
  #room;

  /** @param {{ shown?: number }} room `shown` is the size limit. */
  constructor(room) {
    this.#room = room;
  }

  /** @returns {Fields} */
  values() {
    const pairs = [];
    for (const [name, , value] of this.#changes.values()) if (value !== undefined) pairs.push([name, value]);
    return Object.fromEntries(pairs);
  }

  /**
   * Changes fields, or throws and changes nothing. `undefined` removes a field.
   * @param {Fields} fields
   * @param {Stamp} made
   */
  set(fields, made) {
    if (!isPlain(fields)) throw new RoomError("value", "show() takes an object such as { x: 10, y: 20 }.");
    const taken = RESERVED.find((name) => name in fields);
    if (taken) throw new RoomError("value", `Each person has the field ${taken} already: choose another name.`, taken);
    const [values] = checked("show", { ...this.values(), ...fields }, this.#room.shown);
    this.#latest = Math.max(Math.round(made.time * 1e6), this.#latest + 1);
    for (const name of Object.keys(fields)) {
      /** @type {Change} */
      const change = Object.hasOwn(values, name) ? [name, this.#latest, values[name]] : [name, this.#latest];
      this.#changes.set(name, change);
      this.#own.set(name, change);
      this.#unsent.add(name);
      if (made.doubt) this.#doubtful.set(name, { made, change });
      else this.#doubtful.delete(name);
    }
    if (Object.values(fields).includes(undefined)) this.#forgetRemoved();
  }

  /**
   * Adds changes from the gateway. With equal stamps, the gateway is right.
   * @param {Change[]} changes
   */
  merge(changes) {
    for (const change of changes) {
      const [name, stamp] = change;
      if (stamp < (this.#changes.get(name)?.[1] ?? stamp)) continue;
      this.#changes.set(name, change);
      this.#unsent.delete(name);
      this.#latest = Math.max(this.#latest, stamp);
    }
    if (changes.some(([, , value]) => value === undefined)) this.#forgetRemoved();
  }

  /** Repeats the changes that were made just after a sleep, with their true times. Returns whether there are any. */
  correctStamps() {
    let hasChanged = false;
    for (const [name, { made, change }] of this.#doubtful) {
      const stamp = Math.round(made.time * 1e6);
      if (stamp <= (this.#changes.get(name)?.[1] ?? 0)) continue;
      change[1] = stamp;
      this.merge([change]);
      this.#unsent.add(name);
      hasChanged = true;
    }
    this.#doubtful.clear();
    return hasChanged;
  }

  /**
   * Lets `takeUnsent` return the changes of this page that still count, because the gateway may be a new one. Forgets
   * those of other tabs, which may have ended.
   */
  repeat() {
    /** @type {(own: [string, Change]) => boolean} */
    const counts = ([name, [, , value]]) => toJson(value) === toJson(this.#changes.get(name)?.[2]);
    this.#changes = new Map([...this.#own].filter(counts));
    this.#unsent = new Set(this.#changes.keys());
  }

  takeUnsent() {
    const changes = [...this.#unsent].map((name) => this.#changes.get(name));
    this.#unsent.clear();
    return changes;
  }

  #forgetRemoved() {
    let room = REMOVED * (this.#room.shown ?? 0);
    const removed = [...this.#changes.values()].filter(([, , value]) => value === undefined);
    for (const [name] of removed.sort((one, other) => other[1] - one[1])) {
      room -= name.length + OVERHEAD;
      if (room >= 0) continue;
      this.#changes.delete(name);
      this.#own.delete(name);
      this.#unsent.delete(name);
    }
  }
}
