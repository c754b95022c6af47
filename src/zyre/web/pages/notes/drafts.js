// The edits that the computer has not confirmed yet. They are stored as they are typed, and any tab may send them:
// the computer counts the edits of each page, see receipts.py.
import { attempt, random } from "./zyre-connection.js";
import { realHash } from "./zyre-kit.js";
import { failed, load, localItems, store } from "./zyre-storage.js";

/** @import { Room } from "./zyre.js" */
/** @typedef {[start: number, end: number, text: string]} Edit */
/** @typedef {{ edits: Edit[], version: string, count: number }} Answer */

/** @type {(text: string, edits: Edit[]) => string} */
const applied = (text, edits) =>
  edits.reduce((text, [start, end, inserted]) => text.slice(0, start) + inserted + text.slice(end), text);

/** @type {(old: string, text: string) => Edit} */
export function editBetween(old, text) {
  const shortest = Math.min(old.length, text.length);
  let [start, tail] = [0, 0];
  while (start < shortest && old[start] === text[start]) start++;
  while (tail < shortest - start && old.at(-1 - tail) === text.at(-1 - tail)) tail++;
  return [start, old.length - tail, text.slice(start, text.length - tail)];
}

/** @param {Room} room */
const placeOf = (room) =>
  `notes ${JSON.stringify([new URL(".", location.href).pathname, room.groups[0], realHash()])} `;

/** The beginning that the places of all links have in common. @param {string} place */
const withoutLink = (place) => place.slice(0, place.lastIndexOf(`,${JSON.stringify(realHash())}`) + 1);

/** @param {any} edit */
const isEdit = ([start, end, text]) => start <= end && typeof text === "string";

export class Draft {
  /** The text with all edits. */
  text = "";
  /** @type {string | undefined} the last text for which the notes had no room */
  refused;
  #stored = {
    page: random(6),
    /** The number of confirmed edits. */
    count: 0,
    /** The text after them. */
    base: "",
    /** @type {Edit[]} the others */
    edits: [],
    /** @type {string | undefined} of the site that gave the last answer */
    edition: undefined,
  };
  /** The number of edits in a call without an answer. The next call repeats just these. */
  #tried = 0;
  #key = "";
  #place;
  #room;

  /** @param {Room} room */
  constructor(room) {
    this.#room = room;
    this.#place = placeOf(room);
  }

  /**
   * Returns the draft of another page. Throws if it is damaged.
   * @type {(room: Room, key: string, text: string) => Draft}
   */
  static read(room, key, text) {
    const { page, count, base, edits, edition } = JSON.parse(text);
    const draft = new Draft(room);
    draft.#stored = { page, count, base, edits, edition };
    if (typeof base !== "string" || !edits.every(isEdit) || key !== draft.#nextKey()) throw new TypeError("damaged");
    [draft.text, draft.#tried, draft.#key] = [applied(base, edits), edits.length, key];
    return draft;
  }

  get isUnsent() {
    return this.#stored.edits.length > 0;
  }

  get isUnstored() {
    return failed.has(this.#key);
  }

  /** Whether a computer has answered, and so counts the edits of this page. */
  get isCounted() {
    return this.#stored.edition !== undefined;
  }

  /** @param {string} text as the person has changed it */
  change(text) {
    if (text === this.text) return;
    this.#stored.edits.push(editBetween(this.text, text));
    this.text = text;
    this.#store();
  }

  /** @param {string} text with the edits of others; only while nothing is unsent */
  follow(text) {
    this.text = this.#stored.base = text;
  }

  /** Sends edits. If they were all, it returns the edits that `text` lacks. Throws the errors of `room.call`. */
  async send() {
    const { page, count, base, edits, edition } = this.#stored;
    const repeated = this.#tried > 0;
    this.#tried ||= edits.length;
    const last = count + this.#tried;
    const text = this.#tried === edits.length ? this.text : applied(base, edits.slice(0, this.#tried));
    const ticket = `${page} ${count} ${last}${this.isCounted && edition === this.#room.edition ? " counted" : ""}`;
    const fields = { base, text, ticket, repeated };
    /** @type {Answer} */
    const answer = await this.#room.call("sync", fields).catch((error) => {
      if (isFull(error)) [this.#tried, this.refused] = [0, text];
      throw error;
    });
    const confirmed = edits.splice(0, Math.min(answer.count, last) - count);
    [this.#tried, this.refused] = [0, undefined];
    this.#stored.count += confirmed.length;
    this.#stored.base = this.#stored.count === last ? text : applied(base, confirmed);
    this.#stored.edition = this.#room.edition;
    this.#store();
    return this.isUnsent ? undefined : answer;
  }

  // Each edit changes the key, so a tab that has sent an earlier copy deletes no later edit.
  #nextKey() {
    const { page, count, edits } = this.#stored;
    return edits.length ? `${this.#place}${page} ${count + edits.length}` : "";
  }

  #store() {
    const earlier = this.#key;
    this.#key = this.#nextKey();
    if (this.#key) store(this.#key, JSON.stringify(this.#stored), !this.#room.online);
    if (earlier && earlier !== this.#key) store(earlier, null);
  }

  /** Returns the stored drafts of other pages, as keys and texts. */
  async others() {
    return [...(await load(this.#place))].filter(([key]) => !key.startsWith(this.#place + this.#stored.page));
  }
}

/** @param {any} error */
export const isFull = ({ code }) => code === "notes-full";

/**
 * An unsent text of another page. Without `send`, it is damaged or of another link.
 * @typedef {{ key: string, text: string, send?: () => Promise<void>, forget: () => void }} Leftover
 */

/**
 * Returns the text that version 0.3 has stored in localStorage, if there is one.
 * @param {Room} room
 * @returns {Leftover[]}
 */
function earlierForm(room) {
  const key = `zyre-notes ${room.groups[0]} ${realHash()}`;
  const item = attempt(() => localStorage.getItem(key));
  if (!item) return [];
  const forget = () => localStorage.getItem(key) === item && localStorage.removeItem(key);
  const { base, change, text } = attempt(() => JSON.parse(item)) ?? {};
  if (typeof base !== "string" || typeof text !== "string") return [{ key, text: item, forget }];
  const send = async () => {
    if (change) await room.call("sync", { ...change, repeated: true });
    await room.call("sync", { base: change?.text ?? base, text, ticket: "left", repeated: true });
    forget();
  };
  return [{ key, text, send, forget }];
}

/**
 * Returns the texts that were written with another link. They may belong to other notes, so they are never sent.
 * @type {(room: Room) => Promise<Leftover[]>}
 */
export async function ofOtherLinks(room) {
  const place = placeOf(room);
  const found = [...(await load(withoutLink(place)))].filter(([key]) => !key.startsWith(place));
  const drafts = found.map(([key, item]) => {
    const { base, edits } = attempt(() => JSON.parse(item)) ?? {};
    return { key, text: attempt(() => applied(base, edits)) ?? item, forget: () => store(key, null) };
  });
  const earlier = localItems(`zyre-notes ${room.groups[0]} #`)
    .filter(([key]) => !key.endsWith(` ${realHash()}`))
    .map(([key, item]) => ({
      key,
      text: attempt(() => JSON.parse(item).text) ?? item,
      forget: () => localStorage.removeItem(key),
    }));
  return [...earlier, ...drafts];
}

/**
 * Returns the unsent texts of all other pages in this browser.
 * @type {(room: Room, own: Draft) => Promise<Leftover[]>}
 */
export async function leftovers(room, own) {
  const found = (await own.others()).map(([key, item]) => {
    const draft = attempt(() => Draft.read(room, key, item));
    const send = async () => {
      while (draft.isUnsent) await draft.send();
    };
    return { key, text: draft?.text ?? item, send: draft && send, forget: () => store(key, null) };
  });
  return [...earlierForm(room), ...found];
}
