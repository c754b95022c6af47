// The counted frames of a page, until the gateway confirms them: see docs/reference/unsent-messages.md.

import { encode, write } from "./zyre-connection.js";
import { Farewell } from "./zyre-farewell.js";
import { withText } from "./zyre-messages.js";
import { failed, save } from "./zyre-storage.js";
import { StorageWatch } from "./zyre-storage-watch.js";
import { RoomError } from "./zyre-store.js";
import { fieldsOf, forget, isLasting, keep, loadMessages, prefixOf } from "./zyre-stored-messages.js";

/** @import { Message, Stored } from "./zyre-stored-messages.js" */
/** @typedef {Omit<import("./zyre-outbox.js").Context, "link"> & { link: Link, listening: Promise<void> }} Context */
/**
 * @typedef {object} Link
 * @property {boolean} isOpen
 * @property {RoomError} [ending] the reason why the room has ended
 * @property {string} key
 * @property {string} page
 * @property {{ guest: string, name: string }} identity
 * @property {(frame: Message["frame"]) => void} send
 */
/** @typedef {{ life: string, highest: Record<string, number> }} Receipts */
/** @typedef {{ got: number, longest: number, receipts: Receipts }} Welcome */

const MOST_VALUES = 64;
const KEEP = 120; // seconds, as long as a gateway waits for a page; a much later command would surprise
const MOST_TAKEN = 200; // messages of an earlier page; new ones wait behind them, for 8 s at the gateway's rate
const UNSTORED = "This browser cannot store messages. Keep the page open until it is connected again.";

export class Outgoing {
  /** @type {Map<Message, number>} with their turns */
  #queue = new Map();
  /** @type {Message[]} sent over the last connection, and not confirmed */
  #flying = [];
  /** @type {{ turn: number, resolve: () => void, reject: (error: Error) => void }[]} the calls of sent() */
  #waiters = [];
  /** @type {Welcome} the last one */
  #welcome = { got: 0, longest: 0, receipts: { life: "", highest: {} } };
  /** @type {Set<string>} the kinds of calls that were refused since the room has ended */
  #refused = new Set();
  #life = "";
  #got = 0;
  #count = 0;
  #turns = 0;
  #isHeld = false;
  #watch = new StorageWatch({
    hasGaps: () => failed.size > 0 && this.#unkept().length > 0,
    onChange: () => {
      if (this.isUnstored) this.#report("storage", UNSTORED);
      this.#context.onChange();
    },
    search: () => this.#look(),
  });
  #farewell = new Farewell();
  #context;
  #owner;
  #seconds;

  /**
   * @param {Context} context
   * @param {{ site: URL, isOfTab: boolean }} owner
   * @param {number} seconds the age up to which the messages of earlier pages are sent
   */
  constructor(context, owner, seconds = KEEP) {
    this.#context = context;
    this.#owner = owner;
    this.#seconds = globalThis.document ? seconds : 0;
    context.time.onSure(() => this.#isHeld && this.#repeat());
  }

  get isUnstored() {
    return this.#watch.isUnstored;
  }

  get size() {
    return this.#queue.size;
  }

  get #prefix() {
    const { key, identity } = this.#context.link;
    return prefixOf({ ...this.#owner, key, guest: identity.guest });
  }

  /** Takes over the messages of earlier pages, now and later. Call it when the clock is known. */
  async start() {
    if (!this.#seconds || this.#context.link.ending) return;
    this.#watch.start();
    await this.#look();
  }

  /**
   * Sends a message: now, or after the next connection. Returns a function that ends these attempts.
   * @param {string} type
   * @param {object} fields
   * @param {unknown[]} values
   */
  send(type, fields, values = []) {
    const { link, time, outbox } = this.#context;
    const { longest } = this.#welcome;
    if (values.length > MOST_VALUES) throw new RangeError(`a message has at most ${MOST_VALUES} values`);
    // Another tab can send the stored messages before the others, so these need a receipt of their own.
    const [by, n] = [isLasting(type) ? link.page : `${link.page}+`, ++this.#count];
    const frame = write({ type, ...fields, by, n }, values);
    const { length } = typeof frame === "string" ? encode(frame) : frame;
    if (length > longest) throw new RangeError(`over ${longest >> 10} KiB: use an upload`);
    /** @type {Message} */
    const message = { type, frame, by, n };
    if (link.ending) return this.refuse(type, message);
    if (this.#seconds && isLasting(type)) {
      const key = `${this.#prefix}${by} ${n}`;
      message.origin = { key, tab: link.identity.name, edition: outbox.edition, stamp: time.stamp() };
    }
    this.#add(message);
    return () => this.#remove([message]);
  }

  /**
   * Tells the program that a call comes after the end of the room: once for each kind, because a timer may go on.
   * @param {string} what
   * @param {Message} [message]
   */
  refuse(what, message) {
    if (this.#refused.has(what) || what === "answer") return;
    this.#refused.add(what);
    this.#report(what, `${this.#context.link.ending?.message}`, message);
  }

  /** @returns {Promise<void>} resolves when the gateway has all messages so far */
  sent() {
    const { ending, isOpen } = this.#context.link;
    return new Promise((resolve, reject) => {
      if (ending && [...this.#refused].some(isLasting)) throw new RoomError("left", ending.message);
      if (!this.size) return resolve();
      this.#waiters.push({ turn: this.#turns, resolve, reject });
      if (ending && !isOpen) this.giveUp();
    });
  }

  /** @param {Message} message */
  #add(message) {
    this.#queue.set(message, ++this.#turns);
    if (this.#context.link.isOpen && !this.#isHeld) return this.#transmit(message);
    keep(message, true);
    this.#watch.check();
  }

  /** @param {Message} message */
  #transmit(message) {
    this.#flying.push(message);
    this.#context.link.send(message.frame);
    if (message.life === this.#life) return;
    message.life = this.#life;
    keep(message);
  }

  /** @param {Message[]} messages */
  #remove(messages) {
    for (const message of messages) if (this.#queue.delete(message)) forget(message);
    const [first = Infinity] = this.#queue.values();
    while (this.#waiters[0]?.turn < first) this.#waiters.shift()?.resolve();
    if (this.isUnstored) this.#watch.check();
    if (messages.length) this.#farewell.onProgress();
  }

  /** @param {number} got the number of frames that the session has received */
  onAck(got) {
    this.#remove(this.#flying.splice(0, got - this.#got));
    this.#got = got;
  }

  /** @param {Welcome} welcome */
  onWelcome(welcome) {
    const { got, receipts } = welcome;
    const { life } = receipts;
    this.#welcome = welcome;
    this.#remove([...this.#queue.keys()].filter((message) => this.#hasArrived(message)));
    // A gateway that has just started must first meet the receivers. Then it knows the time, too.
    this.#isHeld = this.size > 0 && (life !== this.#life || this.#isHeld);
    [this.#life, this.#got, this.#flying] = [life, got, []];
    this.#refused.clear();
    if (!this.#isHeld) this.#repeat();
  }

  /** @param {Message} message */
  #hasArrived({ by, n }) {
    return n <= (this.#welcome.receipts.highest[by] ?? 0);
  }

  /** Whether a message was sent to a gateway that cannot be asked for its receipt. @param {Message} message */
  #isInDoubt({ life }) {
    return life !== undefined && life !== this.#life;
  }

  #repeat() {
    this.#isHeld = false;
    for (const message of this.#queue.keys()) {
      const { type } = message;
      if (this.#isInDoubt(message) && (isLasting(type) || type === "request")) {
        const why = "This message was sent again, because its computer had not confirmed it. It may arrive twice.";
        this.#report(type, why, message, "repeated");
      }
      this.#transmit(message);
    }
  }

  onOffline() {
    this.#watch.onOffline();
    this.#farewell.onProgress();
  }

  /** Waits as long as the gateway confirms messages, and then reports those that end with the room. */
  async close() {
    this.#watch.stop();
    await this.#farewell.wait(() => this.size > 0 && this.#context.link.isOpen);
    await this.giveUp();
    for (const message of this.#unkept()) {
      this.#report(message.type, "The room was closed before this message was confirmed.", message);
    }
  }

  /** Ends the promises of sent(), because the room has ended. */
  async giveUp() {
    const cause = `${this.#context.link.ending?.message}`.replace(/\.?$/, ".");
    await save();
    const isKept = !this.#unkept().length && [...this.#queue.keys()].some(({ origin }) => origin);
    const error = isKept
      ? new RoomError("kept", `${cause} This browser keeps the messages for its next join with this link.`)
      : new RoomError("left", `${cause} Its messages were not confirmed.`);
    for (const { reject } of this.#waiters.splice(0)) reject(error);
  }

  #unkept() {
    return [...this.#queue.keys()].filter(({ type, origin }) => (origin ? failed.has(origin.key) : isLasting(type)));
  }

  /** @type {(what: string, why: string, message?: Message, event?: string) => void} */
  #report(what, why, message, event = "refused") {
    const { emit, listeners } = this.#context;
    const { group, peer, content } = message ? fieldsOf(message.frame) : /** @type {any} */ ({});
    const fields = withText({ what, why, group, peer, content });
    // The page must first get the chance to add its listeners.
    this.#context.listening.then(() => (listeners[event]?.length ? emit(event, fields) : console.warn(why, fields)));
  }

  /** Takes over the messages of an earlier page in this tab, and of tabs that have sent none since the last search. */
  async #look() {
    const { link, time } = this.#context;
    const canTake = () => link.isOpen && !link.ending && time.isSure;
    if (!canTake() || this.size > MOST_TAKEN) return;
    const { lists, damaged } = await loadMessages(this.#prefix);
    if (damaged) this.#report("shout", "A message that this browser had stored is damaged.");
    const busy = new Set([link.page, ...[...this.#queue.keys()].map(({ by }) => by)]);
    const stayed = this.#watch.stayed(lists.map(([{ origin }]) => origin.key));
    for (const messages of canTake() ? lists : []) {
      const [{ by, origin }] = messages;
      if (!busy.has(by) && (origin.tab === link.identity.name || stayed.has(origin.key))) this.#takeOver(messages);
    }
  }

  /** @param {Stored[]} messages */
  #takeOver(messages) {
    for (const [index, message] of messages.entries()) {
      const objection = this.#objectionTo(message, messages.length - index);
      if (this.#hasArrived(message)) {
        forget(message);
      } else if (objection) {
        this.#report(message.type, objection, message);
        this.#context.listening.then(() => forget(message));
      } else {
        this.#add(message);
      }
    }
  }

  /**
   * Returns the reason why the message of an earlier page is not sent, if there is one.
   * @param {Stored} message
   * @param {number} rank 1 for the latest of its page
   */
  #objectionTo(message, rank) {
    const { room, time, outbox } = this.#context;
    const { edition, stamp } = message.origin;
    if (outbox.edition && edition !== outbox.edition) return "The host has begun anew since this message was written.";
    if (this.#isInDoubt(message)) return "The computer stopped before it confirmed this message. It may have arrived.";
    const isOld = rank > MOST_TAKEN || Math.abs(room.clock.now() - time.timeOf(stamp)) > this.#seconds;
    if (isOld) return "An earlier page got no confirmation for this message, and it is too old to be sent now.";
  }
}
