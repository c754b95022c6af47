// The list behind room.people. Thousands of positions can arrive in a second, so the object for a person is made only
// when the page asks for it.
import { freeze } from "./zyre-values.js";

/** @typedef {import("./zyre-shown.js").Fields} Fields */
/** @typedef {{ name: string, color: number, since: number, away: boolean, number?: number }} About */

const FIRST_COLOR = colorOf(0);

/**
 * Colours with a golden angle between them differ most. White text can be read on all of them.
 * @param {number} number
 */
function colorOf(number) {
  const hue = (210 + number * 137.508) % 360;
  const light = 0.46 - 0.16 * Math.max(0, 1 - Math.abs(hue - 110) / 110);
  const parts = [0, 8, 4].map((shift) => {
    const at = (shift + hue / 30) % 12;
    return Math.round(255 * light * (1 - 0.8 * Math.max(-1, Math.min(at - 3, 9 - at, 1))));
  });
  return `#${parts.map((part) => part.toString(16).padStart(2, "0")).join("")}`;
}

/**
 * Returns the values, with a free one in place of each repetition.
 * @template Value
 * @param {Value[]} values
 * @param {(value: Value, number: number) => Value} next Returns a candidate for each number from 2.
 */
function separate(values, next) {
  const given = new Set();
  const taken = new Set(values);
  return values.map((wanted) => {
    let value = wanted;
    if (given.has(value)) for (let number = 2; taken.has(value); number++) value = next(wanted, number);
    given.add(value);
    taken.add(value);
    return value;
  });
}

/** One guest in the list. */
export class Entry {
  /** @type {unknown[]} The guest's number, and the values of the `moving` fields. */
  values = [];
  /** @type {Fields | undefined} */
  #person;
  /** @type {Fields | undefined} The person without the moving values. A copy of it is several times as fast to make. */
  #template;
  /** @type {About | undefined} Missing after the guest has left, and for this one until the gateway lists it. */
  is;
  /** @type {Fields | undefined} */
  shows;
  /** @type {string[]} */
  moving = [];
  /** @type {string | undefined} Unlike those in `is`, name and colour are unique. */
  name;
  color = FIRST_COLOR;

  /** @param {string} uuid */
  constructor(uuid) {
    this.uuid = uuid;
  }

  /** @param {Partial<Entry>} [parts] */
  change(parts) {
    this.#person = this.#template = undefined;
    return Object.assign(this, parts);
  }

  /** @param {unknown[]} values */
  move(values) {
    this.#person = undefined;
    if (values.length !== this.values.length) this.values = values;
    // The garbage collector takes longer for a new array that is kept than this copy does.
    else for (let place = 1; place < values.length; place++) this.values[place] = values[place];
    return this;
  }

  get #about() {
    return { uuid: this.uuid, name: this.name, color: this.color, away: this.is?.away ?? false };
  }

  person() {
    if (this.#person) return this.#person;
    this.#template ??= Object.fromEntries([freeze(this.shows ?? {}), this.#about].flatMap(Object.entries));
    /** @type {Fields} */
    const person = { ...this.#template };
    for (let place = 0; place < this.moving.length; place++) {
      person[this.moving[place]] = freeze(this.values[place + 1]);
    }
    this.#person = Object.freeze(person);
    return this.#person;
  }

  /**
   * Returns this guest, with fields that can be newer than those of the gateway.
   * @param {() => Fields} fields
   * @param {string} name
   */
  ownPerson(fields, name) {
    this.#person ??= freeze({ ...fields(), ...this.#about, name: this.name ?? name });
    return this.#person;
  }
}

/** The gateway's items about the guests in a group. */
export class Guests {
  /** @type {Map<string, Entry>} */
  entries = new Map();
  /** @type {Entry[]} */
  order = [];
  /** @type {Entry[]} Sparse, by the gateway's numbers. */
  #numbered = [];
  /** @type {string[]} */
  #colors = [];

  /** @param {string} uuid */
  entryOf(uuid) {
    const entry = this.entries.get(uuid) ?? new Entry(uuid);
    this.entries.set(uuid, entry);
    return entry;
  }

  /**
   * Returns the entries that have changed or are gone.
   * @param {any[][]} items
   * @param {boolean} isWhole
   * @param {string} own The uuid of this guest, which is always in the list.
   */
  apply(items, isWhole, own) {
    const named = items.filter((item) => typeof item[0] === "string");
    const changed = isWhole || named.length ? this.#applyNamed(named, isWhole, own) : [];
    const mayRepeat = changed.length > 0;
    for (const item of items) {
      const entry = typeof item[0] === "number" && this.#numbered[item[0]];
      if (entry) changed.push(entry.move(item));
    }
    return mayRepeat ? [...new Set(changed)] : changed;
  }

  /**
   * @param {any[][]} items
   * @param {boolean} isWhole
   * @param {string} own
   */
  #applyNamed(items, isWhole, own) {
    const abouts = items.filter((item) => item[1] === "is");
    const changed = isWhole || abouts.length ? this.#applyAbouts(abouts, isWhole, own) : [];
    for (const [uuid, part, shows, moving = []] of items) {
      const entry = part === "shows" && this.entries.get(uuid);
      if (entry) changed.push(entry.change({ shows, moving }));
    }
    return changed;
  }

  /**
   * @param {any[][]} items
   * @param {boolean} isWhole
   * @param {string} own
   */
  #applyAbouts(items, isWhole, own) {
    const changed = isWhole ? [...this.entries.values()].map((entry) => entry.change({ is: undefined })) : [];
    for (const [uuid, , is] of items) changed.push(this.entryOf(uuid).change({ is }));
    for (const { uuid, is } of changed) if (!is && uuid !== own) this.entries.delete(uuid);
    this.entryOf(own);
    const since = (/** @type {Entry} */ { is }) => is?.since ?? Infinity;
    this.order = [...this.entries.values()].sort((a, b) => since(a) - since(b) || (a.uuid < b.uuid ? -1 : 1));
    this.#numbered = [];
    for (const entry of this.order) if (entry.is?.number !== undefined) this.#numbered[entry.is.number] = entry;
    return changed.concat(this.#separate());
  }

  /** Guests that join two gateways at the same moment can get the same name or colour. The later one gives way. */
  #separate() {
    const listed = /** @type {(Entry & { is: About })[]} */ (this.order.filter(({ is }) => is));
    const wantedNames = listed.map(({ is }) => is.name);
    const wantedColors = listed.map(({ is }) => is.color);
    const names = separate(wantedNames, (name, number) => `${name.replace(/ \d+$/, "")} ${number}`);
    const colors = separate(wantedColors, (_, number) => number - 2);
    const changed = [];
    for (const [place, entry] of listed.entries()) {
      const [name, color] = [names[place], this.#colorOf(colors[place])];
      if (entry.name !== name || entry.color !== color) changed.push(entry.change({ name, color }));
    }
    return changed;
  }

  /** @param {number} number */
  #colorOf(number) {
    this.#colors[number] ??= colorOf(number);
    return this.#colors[number];
  }
}
