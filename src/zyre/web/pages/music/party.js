// The room and its shared state, which program.py and waiting.py describe.
import { t } from "./page.js";

/**
 * @typedef {object} Song
 * @property {string} id
 * @property {string} file its name in the shared folder
 * @property {string} title
 * @property {number} seconds
 * @property {number} at when it was added
 * @property {number} [removedAt]
 * @property {string} [artist]
 * @property {string} [cover] a name in the shared folder
 * @property {string} [warning] names a damaged part
 * @property {string} [uuid] of the guest that has added it
 * @property {string} [by] the name of that guest
 * @property {number} [start] while it plays
 * @property {number} [position] during a pause
 */

/** Limit of a song's length, as in sound.py. */
export const MOST_SECONDS = 86400;
/** Seconds for which the trash keeps a song. */
const TRASH_LASTS = 30 * 86400;

/** Returns the valid entries of a map. @param {Record<string, any>} entries @returns {Song[]} */
const songsIn = (entries) =>
  Object.entries(entries)
    .map(([id, song]) => ({ ...song, id }))
    .filter(({ seconds }) => seconds < MOST_SECONDS);

export class Party {
  /** @param {import("./zyre.js").Room} room @param {import("./zyre.js").State<Record<string, any>>} state */
  constructor(room, state) {
    this.room = room;
    this.state = state;
    this.queue = state.map("queue");
    this.trashed = state.map("removed");
    /** For each guest, the id of the song that it wants to skip. */
    this.skips = state.map("skips");
    /** The names that guests have typed on this page, which lets them in without one. */
    this.names = state.map("names");
  }

  /** @returns {Song | undefined} */
  get now() {
    return this.state.data.now;
  }

  /** The seconds of the present song that have played; negative just before its start. */
  get position() {
    const { start = 0, position, seconds = 0 } = this.now ?? {};
    return Math.min(seconds, position ?? this.room.clock.now() - start);
  }

  /** @returns {Song[]} in the order in which they will play */
  get waiting() {
    const { order } = this.state.data;
    const places = new Map(Array.isArray(order) ? order.map((id, place) => [id, place]) : []);
    const placeOf = (/** @type {Song} */ { id }) => places.get(id) ?? places.size; // a new song has no place yet
    return songsIn(this.queue.data).sort((one, other) => placeOf(one) - placeOf(other) || one.at - other.at);
  }

  /** @returns {Song[]} the removed and skipped songs that this guest may put back, the latest first */
  get removed() {
    const age = (/** @type {Song} */ { removedAt = 0 }) => this.room.clock.now() - removedAt;
    const songs = songsIn(this.trashed.data).filter((song) => this.mayChange(song) && age(song) < TRASH_LASTS);
    return songs.sort((one, other) => (other.removedAt ?? 0) - (one.removedAt ?? 0));
  }

  /** Whether this guest may remove a song, and put it back. @param {Song} song */
  mayChange({ uuid }) {
    return uuid === this.room.uuid || Boolean(this.room.page?.isHost);
  }

  /** @param {string | undefined} file */
  urlOf(file) {
    return this.room.files.data.find(({ name }) => name === file)?.url;
  }

  /** Returns "Added by Mia". @param {Song} song */
  addedBy({ uuid = "", by = "" }) {
    const name = `${this.names.data[uuid] || by}`;
    if (uuid === this.room.uuid && isAnonymous(name)) return t("by-you");
    const shown = isAnonymous(name) ? anonymousName(name) : name;
    return name && t("by", { name: `\u2068${shown}\u2069` }); // the marks isolate its direction
  }

  /** Moves a song to the front, unless it has left the queue in the meantime. @param {string} song its id */
  playNext(song) {
    return this.room.call("play_next", { song });
  }

  /** Resolves to false if the song has left the queue in the meantime. @param {string} song its id */
  remove(song) {
    return this.room.call("remove", { song });
  }

  /** @param {string} song its id */
  restore(song) {
    return this.room.call("restore", { song });
  }
}

/** Translates "guest" or "guest 2". @param {string} name */
function anonymousName(name) {
  const number = Number(name.split(" ")[1]);
  return number ? t("numbered-guest", { number }) : t("a-guest");
}

/** Whether a guest has only the name that the computer has given it. @param {string} name */
export const isAnonymous = (name) => /^(guest( \d+)?)?$/.test(name);
