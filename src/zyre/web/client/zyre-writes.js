// The queue of a page's writes to one store. One batch is on its way at a time, and is repeated until it is answered.
//
// The gateway knows a repeated write by its page and id. So any tab may send it, in any batch, as long as the writes of
// one page stay in order. See docs/contributors/unsent-writes.md.
import { random } from "./zyre-connection.js";
import { RoomError } from "./zyre-store.js";
import { inOrder, nameOf } from "./zyre-unsent.js";

/** @import { Content, Write } from "./zyre-unsent.js" */
/** @import { Outbox } from "./zyre-outbox.js" */
/** @import { Mirror } from "./zyre-store.js" */
/** @typedef {[why: string, message?: string, key?: string]} Failure */
/** @typedef {(failure?: Failure) => void} Finish */
/** @typedef {{ write: Write, finishes: Finish[], slot?: string }} Entry without `finishes`, another page has made it */
/** @typedef {{ decide: () => object | undefined, finishes: Finish[], note: Write, tries: number, frame?: object }} Decision */
/**
 * The part of writing that differs between a state and an event log.
 * @typedef {object} Kind
 * @property {(write: Write) => object} encode returns the write for a frame
 * @property {boolean} [isOrdered] whether the order of arrival counts, so that the writes of all tabs must be merged
 * @property {(write: Write) => void} [adopt] shows a write of another page
 * @property {() => void} [close] makes the last writes before the room closes
 * @property {(ended: Map<Write | object, Failure | undefined>, time: number) => void} [settle] gets the writes and decisions that have left the queue
 */

const MOST_WRITES = 500;
const BATCH_SIZE = 256 << 10;
const MOST_REFUSED = 20; // as many as a receipt of the gateway keeps
const LONGEST_BACKOFF = 200; // ms

/** @type {Record<string, string>} */
const REASONS = {
  rights: "This link may not change that.",
  size: "The shared state is full.",
  value: "This value cannot be stored.",
  disk: "The disk of the host cannot be written.",
  closed: "Too late: this was closed already.",
  fresh: "The host has begun anew since this change was made.",
};

/**
 * Returns a promise, and a function that ends it. An error has the place of the call.
 * @returns {[Promise<boolean>, Finish]}
 */
function outcome() {
  const error = new RoomError("", "");
  /** @type {Finish} */
  let finish = () => {};
  const promise = new Promise((resolve, reject) => {
    finish = (failure) => {
      const [why, message, key] = failure ?? [];
      if (!why || why === "lost") return resolve(!why);
      Object.assign(error, { why, key, message: message || REASONS[why] });
      error.stack = `${error}${error.stack?.replace(/^(Room)?Error.*\n|^/, "\n")}`;
      reject(error);
    };
  });
  return [promise, finish];
}

export class Writes {
  /** The name under which new writes are made. */
  page = random(8);
  // Another tab cannot make decisions, but may send the writes behind them. So they need a receipt of their own.
  #decider = random(8);
  #count = 0;
  /** @type {Set<Entry | Decision>} */
  #queue = new Set();
  /** @type {Map<string, Entry>} the writes that a later one may still replace */
  #slots = new Map();
  /** @type {{ id: number, entries: (Entry | Decision)[] } | undefined} */
  #batch;
  /** @type {Map<string, [number, string][]>} for each page, the refusals of which the gateway may have no record */
  #refused = new Map();
  #isDue = false;
  #merges = 0;
  #outbox;
  #mirror;
  #kind;

  /**
   * @param {Outbox} outbox
   * @param {Mirror} mirror
   * @param {Kind} kind
   */
  constructor(outbox, mirror, kind) {
    this.#outbox = outbox;
    this.#mirror = mirror;
    this.#kind = kind;
  }

  /** The number of writes that are not answered yet. */
  get size() {
    return this.#queue.size;
  }

  *[Symbol.iterator]() {
    for (const entry of this.#queue) if ("write" in entry) yield entry.write;
  }

  /**
   * Adds a write. It replaces a waiting one with the same `slot`, and both calls get its outcome.
   * @param {Content} content
   * @param {string} [slot]
   * @returns {[Write, Promise<boolean>]}
   */
  add(content, slot) {
    const write = { ...content, ...this.#origin(this.page) };
    const [promise, finish] = outcome();
    const waiting = slot === undefined ? undefined : this.#slots.get(slot);
    const earlier = waiting?.write.page === this.page ? waiting : undefined;
    const entry = { write, slot, finishes: earlier?.finishes ?? [] };
    if (earlier) {
      if (write.amount !== undefined) write.amount += earlier.write.amount ?? 0;
      write.after = earlier.write.after;
      this.#queue.delete(earlier);
    }
    entry.finishes.push(finish);
    this.#queue.add(entry);
    if (slot !== undefined) this.#slots.set(slot, entry);
    this.sendSoon();
    this.#outbox.keep(write, earlier?.write);
    return [write, promise];
  }

  /**
   * Adds a write with a condition, which `decide` returns when all earlier writes are answered.
   * @param {() => object | undefined} decide
   * @param {Pick<Content, "section" | "stamp">} content for a note, from which the next page learns if this one ends first
   */
  addDecision(decide, content) {
    const [promise, finish] = outcome();
    this.#slots.clear();
    const note = { ...content, ...this.#origin(this.#decider), size: 0, isDecision: true };
    this.#queue.add({ decide, finishes: [finish], note, tries: 0 });
    this.sendSoon();
    this.#outbox.keep(note);
    return promise;
  }

  /** @param {string} page */
  #origin(page) {
    return { store: this.#mirror.name, page, id: ++this.#count, edition: this.#outbox.edition };
  }

  /** @param {Write[]} writes stored by any tab */
  adopt(writes) {
    const known = new Set([...this].map(nameOf));
    for (const write of writes) {
      if (write.page === this.page || write.page === this.#decider || known.has(nameOf(write))) continue;
      if (write.isDecision) {
        this.#outbox.report(
          "Another page has left a change unconfirmed. Only that page can finish it.",
          write,
          "stranded",
        );
        this.#outbox.onEnded([write]);
        continue;
      }
      this.#queue.add({ write, finishes: [] });
      if (write.edition === this.#outbox.edition) this.#kind.adopt?.(write);
    }
    if (this.#kind.isOrdered) {
      const entries = new Map([...this.#queue].flatMap((entry) => ("write" in entry ? [[entry.write, entry]] : [])));
      this.#queue = new Set(inOrder([...this]).flatMap((write) => entries.get(write) ?? []));
    }
    this.sendSoon();
  }

  /** @param {Promise<Write[]>} stored writes of all tabs; nothing is sent until they are in the queue */
  async merge(stored) {
    this.#merges++;
    this.adopt(await stored);
    this.#merges--;
  }

  /** Lets the store make its last writes. */
  close() {
    this.#kind.close?.();
  }

  /** Makes further writes as a new page, which has no part in any counter yet. */
  rename() {
    this.page = random(8);
  }

  /** Sends the first batch again, after the store was opened anew. */
  repeat() {
    this.#batch = undefined;
    this.#send();
  }

  sendSoon() {
    if (this.#isDue) return;
    this.#isDue = true;
    queueMicrotask(() => {
      this.#isDue = false;
      this.#send();
    });
  }

  #send() {
    const [first] = this.#queue;
    if (!first || this.#batch || this.#merges || !this.#mirror.isCurrent || !this.#outbox.canSend) return;
    if ("decide" in first) return this.#sendDecision(first);
    const entries = this.#nextEntries(first.write);
    const objection = this.#outbox.objectionTo(first.write);
    if (objection) return this.#end(entries, () => [objection]);

    const { page, id, index } = entries[entries.length - 1].write;
    const writes = entries.map(({ write }) => ({ ...this.#kind.encode(write), n: index === undefined ? write.id : 0 }));
    this.#batch = { id, entries };
    this.#mirror.write({ page, id, writes, refused: this.#refused.get(page) });
  }

  /**
   * Returns the entries for the next batch, and ends the time in which they can be replaced.
   * @param {Write} first
   */
  #nextEntries(first) {
    const isOneId = first.index !== undefined; // a batch that version 0.3 has stored is known only as a whole
    const objection = this.#outbox.objectionTo(first);
    const counters = new Set(); // a second part of a counter depends on the outcome of the first
    const entries = [];
    let size = 0;
    for (const entry of this.#queue) {
      if ("decide" in entry) break;
      const { write, slot } = entry;
      size += write.size;
      const isFull = entries.length >= MOST_WRITES || size > BATCH_SIZE || counters.has(write.section);
      const follows = write.page === first.page && write.id >= (entries.at(-1)?.write.id ?? 0);
      const fits = follows && (isOneId ? write.id === first.id : !isFull);
      if (write !== first && !(fits && this.#outbox.objectionTo(write) === objection)) break;
      entries.push(entry);
      if (write.part) counters.add(write.section);
      if (slot !== undefined && this.#slots.get(slot) === entry) this.#slots.delete(slot);
    }
    return entries;
  }

  /** @param {Decision} decision */
  #sendDecision(decision) {
    const { id } = decision.note;
    const objection = this.#outbox.objectionTo(decision.note);
    if (objection) return this.#end([decision], () => [objection]);
    const repeated = Boolean(decision.frame);
    decision.frame ??= decision.decide();
    if (!decision.frame) return this.#end([decision], () => undefined);
    this.#batch = { id, entries: [decision] };
    this.#mirror.write({ page: this.#decider, id, repeated, writes: [decision.frame] });
  }

  /** @param {{ id: number, failures: Record<number, Failure>, time: number }} answer */
  onAnswer({ id, failures, time }) {
    const batch = this.#batch;
    if (id !== batch?.id) return;
    const [first] = batch.entries;
    if ("decide" in first && failures[0]?.[0] === "again") {
      first.frame = undefined;
      this.#outbox.onEnded([]); // close() waits while there are answers
      // Many pages that try again at once would mostly fail again.
      const pause = Math.random() * Math.min(LONGEST_BACKOFF, 2 ** ++first.tries - 2);
      setTimeout(() => this.#batch === batch && this.repeat(), pause);
      return;
    }
    this.#batch = undefined;
    for (const [index, entry] of batch.entries.entries()) {
      if ("write" in entry && failures[index]) this.#noteRefusal(entry.write, failures[index][0]);
    }
    this.#end(batch.entries, (index) => failures[index], time);
  }

  /** @type {(write: Write, why: string) => void} */
  #noteRefusal({ page, id }, why) {
    this.#refused.set(page, [...(this.#refused.get(page) ?? []).slice(1 - MOST_REFUSED), [id, why]]);
  }

  /**
   * Takes entries from the queue and from the browser's storage, and tells the program of their outcomes.
   * @param {(Entry | Decision)[]} entries
   * @param {(index: number) => Failure | undefined} failureOf
   */
  #end(entries, failureOf, time = 0) {
    const ended = new Map();
    for (const [index, entry] of entries.entries()) {
      this.#queue.delete(entry);
      if ("write" in entry) ended.set(entry.write, failureOf(index));
      else if (entry.frame) ended.set(entry.frame, failureOf(index));
    }
    this.sendSoon();
    this.#kind.settle?.(ended, time);
    for (const [index, entry] of entries.entries()) {
      const failure = failureOf(index);
      for (const finish of entry.finishes) finish(failure);
      if (!("write" in entry) || entry.finishes.length || !failure || failure[0] === "lost") continue;
      this.#outbox.report(failure[1] || REASONS[failure[0]], entry.write);
    }
    this.#outbox.onEnded(entries.map((entry) => ("write" in entry ? entry.write : entry.note)));
  }

  /**
   * Ends all promises without an answer. Stored writes stay in the browser, for a later page.
   * @param {(write?: Write) => Failure} failureOf
   */
  abandon(failureOf) {
    const entries = [...this.#queue];
    const ended = new Map([...this].map((write) => [write, failureOf(write)]));
    this.#queue.clear();
    this.#slots.clear();
    this.#batch = undefined;
    this.rename();
    this.#kind.settle?.(ended, 0);
    for (const entry of entries) {
      for (const finish of entry.finishes) finish("write" in entry ? ended.get(entry.write) : failureOf());
    }
    this.#outbox.onEnded(entries.flatMap((entry) => ("note" in entry ? [entry.note] : [])));
  }
}
