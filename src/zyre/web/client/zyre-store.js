// What all stores have in common: listeners, and the copy of the gateway's items.
export { makeStore, safely } from "./zyre-listeners.js";

/** Rejects a write. `message` is a sentence for people, and `why` a word for programs. `code` may be more exact. */
export class RoomError extends Error {
  constructor(why, message, key) {
    super(message);
    Object.assign(this, { name: "RoomError", why, key });
  }

  #code;
  get code() { return this.#code ?? this.why; }
  set code(code) { this.#code = code; }
}

export const fromBase64 = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
export const toBase64 = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));

/** Keeps the items of one store of the gateway up to date. `apply(items, isWhole)` gets them. */
export class Mirror {
  isCurrent = false; // whether the present connection has brought the items
  onCurrent = () => {};
  onAnswer = (_frame) => {};
  onRefusal = (_why) => {};
  #life;
  #seen;
  #items; // of earlier frames with `more`
  #isLoaded = false;

  constructor({ link, mirrors, emit }, name, apply, fields = {}) {
    Object.assign(this, { link, mirrors, emit, apply, fields });
    this.name = name;
    this.loaded = new Promise((resolve, reject) => Object.assign(this, { resolve, reject }));
    mirrors.set(name, this);
    this.open();
  }

  open() {
    clearTimeout(this.timer);
    this.isCurrent = false;
    this.#items = undefined;
    this.link.tell("open", { store: this.name, life: this.#life, seen: this.#seen, ...this.fields });
  }

  /** Ends the wait for the first items. */
  cancel(error) {
    this.loaded.catch(() => {}); // there may be no caller that waits
    this.reject(error);
  }

  write(batch) {
    this.link.tell("write", { store: this.name, exact: true, ...batch });
  }

  /** Takes the short form of a frame. */
  advance(seen, items) {
    this.#seen = seen;
    this.apply(items, false);
  }

  receive(frame) {
    if (frame.type === "refusal") this.onRefusal(frame.error);
    if (frame.type === "written") return this.onAnswer(frame);
    if (frame.type !== "store") return this.#fail(frame.error);
    const items = this.#items ? this.#items.concat(frame.items) : frame.items;
    this.#items = frame.more && items;
    if (frame.more) return;
    if (!this.isCurrent || frame.whole) this.#life = frame.life;
    this.#seen = frame.n;
    this.apply(items, frame.whole);
    if (this.isCurrent) return;
    this.isCurrent = this.#isLoaded = true;
    this.resolve();
    this.onCurrent();
  }

  #fail(why) {
    this.isCurrent = false;
    if (!why) return this.open();
    if (!this.#isLoaded) return this.mirrors.delete(this.name), this.reject(new RoomError("store", why));
    this.emit("refused", { what: "store", why });
    this.timer = setTimeout(() => this.open(), 5000);
  }
}
