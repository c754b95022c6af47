// One room for all components that want it. It is joined for the first of them, and closed after the last.
import { explain, join, RoomError } from "../zyre.js";
import { keyIn } from "../zyre-link.js";

/** @import { JoinOptions, Room, State } from "../zyre.js" */
/** @import { Connection } from "./react.js" */
/** @typedef {JoinOptions & {groups?: string | string[]}} Settings */
/** @typedef {{room: Room<any>, state: State<any>}} Joined */

/** Milliseconds for which a new room waits until the earlier ones have closed. Until then, the guest keeps its name. */
const HANDOVER = 3000;
/** Milliseconds for which the reason for a refused write or message is shown. */
const NOTICE_TIME = 8000;
/** The close code of a WebSocket that has a sentence for people. */
const HOST_STOPPED = 4002;
const UNSTORED = "Keep this page open: the browser cannot store your changes.";

/** @type {Connection} */
export const CONNECTING = Object.freeze({
  status: "connecting",
  online: false,
  unsent: 0,
  unstored: false,
  message: "Connecting …",
});

/** The rooms that have users or unsent writes.
 * @type {Map<string | Room<any>, SharedRoom>} */
const rooms = new Map();

/** @param {number} milliseconds */
const wait = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** Returns the room for `Settings` as JSON, or for a room that the page has joined itself. Call `release` after use.
 * @param {string | Room<any>} source */
export function acquire(source) {
  const shared = rooms.get(source) ?? new SharedRoom(source);
  rooms.set(source, shared);
  shared.users++;
  return shared;
}

export class SharedRoom {
  users = 0;
  connection = CONNECTING;
  /** @type {Joined | undefined} */
  joined;
  /** Lets the room pass on the messages that have waited for the listeners of the components. */
  onListening = () => {};
  #listening = new Promise((resolve) => {
    this.onListening = () => resolve(undefined);
  });
  /** @type {Set<() => void>} */
  #listeners = new Set();
  #end = new AbortController();
  #closed = new Promise((resolve) => this.#end.signal.addEventListener("abort", resolve));
  #problem = "";
  #refusal = "";
  #notice = "";
  #noticeTimer = 0;

  /** @param {string | Room<any>} source */
  constructor(source) {
    this.source = source;
    // Browsers do not load a page again for a new link that differs only behind "#".
    const onHash = (/** @type {HashChangeEvent} */ { newURL }) => {
      if (!this.#refusal || !keyIn(new URL(newURL))) return;
      history.replaceState(history.state, "", newURL);
      location.reload();
    };
    addEventListener("hashchange", onHash, { signal: this.#end.signal });
    this.#open().catch((error) => {
      if (this.#end.signal.aborted) return;
      console.error(error);
      this.#refusal = error.message;
      this.#update();
    });
  }

  /** @param {() => void} listener */
  subscribe = (listener) => {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  };

  /** Closes the room after its last user, but not at once: StrictMode and hot reloading acquire it again. */
  release() {
    this.users--;
    setTimeout(() => this.#closeIfUnused());
  }

  async #closeIfUnused() {
    if (this.users) return;
    const room = this.#refusal ? undefined : this.joined?.room;
    await room?.sent().catch(() => {});
    if (this.users || room?.unsent || this.#end.signal.aborted) return;
    rooms.delete(this.source);
    this.#end.abort();
  }

  async #open() {
    const room = typeof this.source === "string" ? await this.#join(JSON.parse(this.source)) : this.source;
    const state = await room.state();
    if (this.#end.signal.aborted) return;
    this.joined = { room, state };
    this.#follow(room);
  }

  /** @param {Settings} settings */
  async #join({ groups, ...options }) {
    const leaving = [...rooms.values()].filter(({ users }) => !users).map((other) => other.#closed);
    await Promise.race([Promise.all(leaving), wait(HANDOVER)]);
    const onProblem = (/** @type {string} */ text) => {
      this.#problem = text;
      this.#update();
    };
    return join(groups, { ...options, onProblem, signal: this.#end.signal, listening: this.#listening });
  }

  /** @param {Room<any>} room */
  #follow(room) {
    const onEvent = (/** @type {{type: string, what?: string, why?: string, code?: unknown}} */ event) => {
      if (event.what) {
        console.error(event.why, event); // the room does so only if it has no listener
        return this.#showNotice(event.why ?? "");
      }
      this.#refusal = (event.type === "refused" && event.why) || "";
      this.#problem = (event.code === HOST_STOPPED && event.why) || "";
      this.#update();
    };
    for (const type of /** @type {const} */ (["welcome", "offline", "refused"])) {
      room.on(type, onEvent);
      this.#closed.then(() => room.off(type, onEvent));
    }
    this.#closed.then(room.subscribe(() => this.#update()));
    const onError = (/** @type {unknown} */ error) => error instanceof RoomError && this.#showNotice(error.message);
    addEventListener("unhandledrejection", ({ reason }) => onError(reason), { signal: this.#end.signal });
    addEventListener("error", ({ error }) => onError(error), { signal: this.#end.signal });
  }

  /** @param {string} text */
  #showNotice(text) {
    clearTimeout(this.#noticeTimer);
    if (text) this.#noticeTimer = setTimeout(() => this.#showNotice(""), NOTICE_TIME);
    this.#notice = text;
    this.#update();
  }

  /** @returns {[Connection["status"], string]} */
  #status() {
    if (this.#refusal) return ["refused", this.#refusal];
    if (!this.joined) return ["connecting", this.#problem || CONNECTING.message];
    return this.joined.room.online ? ["online", ""] : ["offline", this.#problem || "Connection lost. Trying again …"];
  }

  #update() {
    const [status, sentence] = this.#status();
    const { unsent, unstored } = this.joined?.room ?? CONNECTING;
    const message = [sentence, unstored && status === "offline" && UNSTORED, this.#notice]
      .filter(Boolean)
      .map(explain)
      .join(" ");
    const connection = { status, online: status === "online", unsent, unstored, message };
    if (JSON.stringify(connection) === JSON.stringify(this.connection)) return;
    this.connection = Object.freeze(connection);
    for (const listener of [...this.#listeners]) listener();
    this.#closeIfUnused();
  }
}
