// The room and its shared state, which program.py describes.
import { t } from "./page.js";

/**
 * @typedef {object} Song
 * @property {string} id
 * @property {string} file its name in the shared folder
 * @property {string} title
 * @property {number} seconds
 * @property {number} at orders the queue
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

/** @param {{why?: string}} error of a call */
export const isAway = ({ why }) => why === "offline";

export class Party {
  /** @param {import("./zyre.js").Room} room @param {import("./zyre.js").State<Record<string, any>>} state */
  constructor(room, state) {
    this.room = room;
    this.state = state;
    this.queue = state.map("queue");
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
    const songs = Object.entries(this.queue.data).map(([id, song]) => ({ ...song, id }));
    return songs.filter(({ seconds }) => seconds < MOST_SECONDS).sort((one, other) => one.at - other.at);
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

  /** Moves a song to the front, unless it has left the queue in the meantime. @param {string} id */
  playNext(id) {
    return this.#change("play_next", id, () =>
      this.queue.set((songs) => songs[id] && { [id]: { ...songs[id], at: this.waiting[0].at - 1 } }),
    );
  }

  /** @param {string} id */
  remove(id) {
    return this.#change("remove", id, () => this.queue.set({ [id]: undefined }));
  }

  /** A guest may write only its own entries, so the program changes a song. If it is away, we try to write.
   * @param {string} call @param {string} song @param {() => unknown} write */
  #change(call, song, write) {
    return this.room.call(call, { song }).catch((error) => {
      if (!isAway(error)) throw error;
      write();
    });
  }
}

/** Translates "guest" or "guest 2". @param {string} name */
function anonymousName(name) {
  const number = Number(name.split(" ")[1]);
  return number ? t("numbered-guest", { number }) : t("a-guest");
}

/** Whether a guest has only the name that the computer has given it. @param {string} name */
export const isAnonymous = (name) => /^(guest( \d+)?)?$/.test(name);
