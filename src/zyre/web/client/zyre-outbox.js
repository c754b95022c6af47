// All unsent writes of a room. It stores them, takes over those of other tabs, and ends them when the room ends.
import { Farewell } from "./zyre-farewell.js";
import { save } from "./zyre-storage.js";
import { LOOK, StorageWatch } from "./zyre-storage-watch.js";
import { RoomError } from "./zyre-store.js";
import { nameOf, UnsentWrites } from "./zyre-unsent.js";
import { Writes } from "./zyre-writes.js";

/** @import { Mirror } from "./zyre-store.js" */
/** @import { Stamp } from "./zyre-time.js" */
/** @import { Write } from "./zyre-unsent.js" */
/** @import { Failure, Kind } from "./zyre-writes.js" */
/**
 * The parts of a room that its stores use.
 * @typedef {object} Context
 * @property {import("./zyre.js").Room} room
 * @property {{ isOpen: boolean, ending?: Error, key: string, identity: { guest: string } }} link
 * @property {{ isSure: boolean, onSure(listener: () => void): void, stamp(): Stamp, timeOf(stamp: Stamp): number }} time
 * @property {Outbox} outbox
 * @property {Map<string, Mirror>} mirrors
 * @property {Record<string, unknown[]>} listeners
 * @property {(type: string, event: object) => void} emit
 * @property {() => void} onChange
 * @property {() => void} onUnsent
 * @property {boolean} [crowd]
 */

const BUSY = 1000; // number of own unsent writes from which that search is too costly
const CLOSED = "The room was closed.";
const STRANDED = "A change waits in this browser that was made with another link, or as another guest.";
const UNSTORED = "This browser cannot store changes. Keep the page open until it is connected again.";

export class Outbox {
  /** The edition of the site at the page's own computer. */
  edition = "";
  /** @type {Map<string, Writes>} */
  #queues = new Map();
  /** @type {UnsentWrites | undefined} only in a browser */
  #stored;
  /** @type {Set<string>} stores with stored writes, which this page cannot open */
  #forbidden = new Set();
  /** @type {Failure | undefined} the reason why no further write is accepted */
  #refusal;
  #isClosed = false;
  #watch = new StorageWatch({
    hasGaps: () => Boolean(this.#stored?.hasGaps),
    onChange: () => {
      if (this.isUnstored) this.report(UNSTORED, undefined, "storage");
      this.#context.onUnsent();
    },
    search: () => this.#look(),
  });
  #farewell = new Farewell();
  #context;
  #owner;

  /**
   * @param {Omit<Context, "outbox">} context
   * @param {{ site: URL, isOfTab: boolean }} owner
   */
  constructor(context, owner) {
    this.#context = context;
    this.#owner = owner;
    context.time.onSure(() => {
      for (const queue of this.#queues.values()) queue.sendSoon();
    });
  }

  get isUnstored() {
    return this.#watch.isUnstored;
  }

  get size() {
    return [...this.#queues.values()].reduce((sum, queue) => sum + queue.size, 0);
  }

  /** The time of a write decides conflicts, so the gateway must have confirmed the clock. */
  get canSend() {
    return this.#context.link.isOpen && this.#context.time.isSure;
  }

  /**
   * Returns the queue for a store, and a promise for the moment at which the store has the gateway's items and the
   * unsent writes of earlier pages.
   * @param {Mirror} mirror
   * @param {Kind} kind
   * @returns {[Writes, Promise<void>]}
   */
  open(mirror, kind) {
    const queue = new Writes(this, mirror, kind);
    // A decision is reported only later, because its tab may live.
    const load = async () =>
      (await this.#load()).filter(({ store, isDecision }) => store === mirror.name && !isDecision);
    mirror.onCurrent = () => {
      if (this.#queues.get(mirror.name) === queue) queue.merge(load());
      queue.repeat();
    };
    mirror.onAnswer = (answer) => queue.onAnswer(answer);
    mirror.onRefusal = (why) => this.#abandon(why, [queue]);
    const loaded = Promise.all([load(), mirror.loaded]).then(([writes]) => {
      this.checkJoined();
      this.#queues.set(mirror.name, queue);
      queue.adopt(writes);
    });
    return [queue, loaded];
  }

  /** Throws if the room has ended. */
  checkJoined() {
    if (this.#isClosed) throw new RoomError("left", CLOSED);
    if (this.#refusal) throw new RoomError(this.#refusal[0], this.#refusal[1]);
  }

  /** Throws if the page cannot write now. */
  checkOpen() {
    this.checkJoined();
    if (this.#context.room.rights === "nothing") throw new RoomError("rights", "This link is read-only.");
  }

  /**
   * Stores a new or changed write.
   * @param {Write} write
   * @param {Write} [replaced]
   */
  keep(write, replaced) {
    const isOffline = !this.#context.link.isOpen;
    this.#stored?.put(write, isOffline);
    if (replaced) this.#stored?.delete(replaced);
    if (isOffline) this.#watch.check();
    this.#context.onUnsent();
  }

  /** @param {Iterable<Write>} writes */
  onEnded(writes) {
    for (const write of writes) {
      this.#stored?.delete(write);
      this.#watch.forget(nameOf(write));
    }
    this.#watch.isUnstored &&= this.size > 0;
    this.#context.onUnsent();
    this.#farewell.onProgress();
  }

  /**
   * Returns the reason why a write must not be sent any more, if there is one.
   * @param {Write} write
   */
  objectionTo({ edition, stamp, until }) {
    if (this.edition && edition !== this.edition) return "fresh";
    if (this.#context.time.timeOf(stamp) > (until ?? Infinity)) return "closed";
  }

  /**
   * Tells the program of a lost write for which it has no promise.
   * @param {string} why
   * @param {unknown} write
   */
  report(why, write, what = "write") {
    const { emit, listeners } = this.#context;
    // The page must first get the chance to add its listeners.
    setTimeout(() => (listeners.refused?.length ? emit("refused", { what, why, write }) : console.error(why, write)));
  }

  /**
   * @param {{ edition: string }} welcome
   * @param {boolean} isHome
   */
  onWelcome({ edition }, isHome) {
    const { key, identity } = this.#context.link;
    this.#refusal = undefined;
    this.#forbidden.clear();
    if (isHome && edition !== this.edition) {
      this.edition = edition;
      for (const queue of this.#queues.values()) queue.rename();
    }
    if (!globalThis.document || this.#stored?.guest === identity.guest) return;
    this.#abandon("A copy of this tab has taken its place.");
    this.#stored = new UnsentWrites({ ...this.#owner, key, guest: identity.guest });
    this.#watch.start();
    this.#reportStranded(this.#stored);
  }

  /** @param {UnsentWrites} stored */
  async #reportStranded(stored) {
    const writes = await stored.stranded(() => new Promise((resolve) => setTimeout(resolve, LOOK)));
    for (const write of writes) this.report(STRANDED, write, "stranded");
  }

  onOffline() {
    this.#watch.onOffline();
    this.#farewell.onProgress();
  }

  /** @param {string} why the gateway does not admit this page any more */
  async onRefused(why) {
    this.#refusal = ["rights", why];
    this.#cancelLoading(new RoomError("store", why));
    await save();
    this.#abandon(why);
  }

  /** Waits as long as the gateway answers writes, and then ends the promises of the others. */
  async close() {
    for (const queue of this.#queues.values()) queue.close();
    this.#isClosed = true;
    this.#watch.stop();
    this.#cancelLoading(new RoomError("left", CLOSED));
    await this.#farewell.wait(() => this.size > 0 && this.#context.link.isOpen);
    await save();
    this.#abandon(CLOSED);
  }

  /** @param {Error} error */
  #cancelLoading(error) {
    for (const mirror of this.#context.mirrors.values()) mirror.cancel(error);
  }

  /**
   * @param {string} cause
   * @param {Iterable<Writes>} queues
   */
  #abandon(cause, queues = this.#queues.values()) {
    const sentence = cause.replace(/\.?$/, ".");
    /** @type {(write?: Write) => Failure} */
    const failureOf = (write) =>
      write && this.#stored?.has(write)
        ? ["kept", `${sentence} This browser keeps the change, and sends it when it joins with this link again.`]
        : ["left", `${sentence} The change was not confirmed.`];
    for (const queue of queues) queue.abandon(failureOf);
  }

  async #load() {
    const { writes = [], damaged = [] } = (await this.#stored?.load()) ?? {};
    for (const text of damaged) this.report("A change that this browser had stored is damaged.", text);
    return writes;
  }

  /** Takes over the writes that have stayed since the last search. */
  async #look() {
    if (!this.canSend || this.size > BUSY) return;
    const writes = await this.#load();
    const stayed = this.#watch.stayed(writes.map(nameOf));
    const left = writes.filter((write) => stayed.has(nameOf(write)));
    if (this.#isClosed) return;
    for (const [store, last] of new Map(left.map((write) => [write.store, write]))) {
      const queue = this.#queues.get(store);
      if (queue) queue.adopt(left.filter((write) => write.store === store));
      else if (!this.#forbidden.has(store)) this.#openStoreOf(last).catch(() => this.#forbidden.add(store));
    }
  }

  /** @param {Write} write */
  #openStoreOf({ store, latest }) {
    const { room } = this.#context;
    const group = store.slice(store.indexOf(" ") + 1);
    return store.startsWith("log ") ? room.log(group, { latest }) : room.state(group);
  }
}
