// A page's copy of a shared state: it applies the gateway's items to the sections, and turns calls into writes.
import { mayBeIgnored } from "./zyre-farewell.js";
import { readOnly } from "./zyre-read-only.js";
import { Section } from "./zyre-section.js";
import { fromBase64, Mirror, RoomError, toBase64 } from "./zyre-store.js";

/** @import { Context } from "./zyre-outbox.js" */
/** @import { CountItem } from "./zyre-tally.js" */
/** @import { Pair, Write } from "./zyre-unsent.js" */
/** @import { Failure } from "./zyre-writes.js" */
/** @typedef {[section: string, key: string, time: number, flags: number, name: string, uuid: string, value?: any]} Item */

// Flags of an item.
const UNSEEN = 1;
const BYTES = 2;
const PART_SIZE = 300; // bytes of a write to a counter with the longest name

/** @type {(section: string | undefined, key: string) => string} */
const slotOf = (section, key) => JSON.stringify([section, key]);

export class Replica {
  /** @type {Map<string, Section>} */
  #sections = new Map();
  /** @type {Map<string, { page: string, part: [number, number] }>} this page's part of each counter, with unsent amounts */
  #parts = new Map();
  /** @type {Map<string, number | undefined>} the `until` with which the page has last opened each map */
  deadlines = new Map();
  #latest = 0; // time of the latest item or write, in microseconds
  /** @type {Section | undefined} the next item is mostly of the same one */
  #last;
  #context;
  #writes;

  /**
   * @param {Context} context
   * @param {string} group
   */
  constructor(context, group) {
    this.#context = context;
    const mirror = new Mirror(context, `state ${group}`, this.#apply.bind(this), { brief: true });
    const [writes, loaded] = context.outbox.open(mirror, {
      encode: (write) => this.#encode(write),
      adopt: (write) => this.#show(write),
      settle: (ended, time) => this.#settle(ended, time),
      close: () => {
        for (const section of this.#sections.values()) section.bytes.close();
      },
    });
    this.#writes = writes;
    this.loaded = loaded;
  }

  section(name = "") {
    if (this.#last?.name === name) return this.#last;
    this.#last = this.#sections.get(name) ?? this.#newSection(name);
    this.#sections.set(name, this.#last);
    return this.#last;
  }

  /** @param {string} name */
  #newSection(name) {
    const { link, onChange } = this.#context;
    return new Section(name, onChange, (key, bytes, base) =>
      mayBeIgnored(link, this.#setBytes(name, key, bytes, base)),
    );
  }

  /**
   * Writes an array that the page has changed in place.
   * @type {(name: string, key: string, bytes: Uint8Array, base: number) => Promise<boolean>}
   */
  async #setBytes(name, key, bytes, base) {
    const until = this.deadlines.get(name);
    const section = this.section(name);
    try {
      this.#context.outbox.checkOpen();
      this.checkInTime(section, until);
    } catch (error) {
      section.bytes.forget([key]); // the next read gets the unchanged value
      throw error;
    }
    return this.set(section, [[key, toBase64(bytes), "base64"]], key.length + bytes.length, until, { [key]: base });
  }

  /**
   * Throws if a map is closed.
   * @param {Section} section
   * @param {number} [until]
   */
  checkInTime(section, until) {
    if (until === undefined || this.#context.room.clock.now() <= until) return;
    throw new RoomError("closed", `Too late: ${JSON.stringify(section.name.slice(1))} is closed.`);
  }

  /**
   * @param {Section} section
   * @param {Pair[]} values
   * @param {number} size
   * @param {number} [until]
   * @param {Record<string, number>} [bases]
   */
  set(section, values, size, until, bases = section.takeBases(values)) {
    const moment = this.#moment();
    // After a sleep, the write can turn out to be too late. It must not replace one that was in time.
    const isInDoubt = moment.stamp.doubt && until !== undefined;
    const slot = isInDoubt ? undefined : JSON.stringify([section.name, values.map(([key]) => key)]);
    const content = { section: section.name, values, size, bases, ...moment, ...(isInDoubt && { until }) };
    const [write, promise] = this.#writes.add(content, slot);
    this.#show(write);
    return promise;
  }

  /**
   * A counter has one part for each page. A write has the whole part, so that two gateways may both apply it.
   * @param {Section} section
   * @param {number} amount
   */
  add(section, amount) {
    const known = this.#parts.get(section.name);
    const isForgotten = known?.page === this.#writes.page && known.part[1] !== section.get(this.#keyOfPart(known));
    if (isForgotten) this.#writes.rename(); // the state has begun anew, so the earlier sum must not return
    const { page } = this.#writes;
    const [count, sum] = known?.page === page ? known.part : [0, 0];
    /** @type {[number, number]} */
    const part = [count + 1, sum + amount];
    this.#parts.set(section.name, { page, part }); // shared with the write, which #takeBack may correct
    const content = { section: section.name, amount, part, size: PART_SIZE, ...this.#moment() };
    const [write, promise] = this.#writes.add(content, section.name);
    this.#show(write);
    return promise;
  }

  /**
   * Writes the values that `choose` returns, on the condition that the keys which it has read are unchanged.
   * @param {Section} section
   * @param {() => { values: Pair[], reads: Set<string | null> } | undefined} choose
   */
  decide(section, choose) {
    const toFrame = () => {
      const { values, reads } = choose() ?? {};
      if (!reads) return;
      section.takeBases(values ?? []); // the condition replaces them
      const condition = (reads.has(null) ? [null] : [...reads]).map((key) => [key, section.version(key)]);
      return { section: section.name, values, at: this.#moment().at, reads: condition };
    };
    return this.#writes.addDecision(toFrame, { section: section.name, stamp: this.#context.time.stamp() });
  }

  #moment() {
    const stamp = this.#context.time.stamp();
    this.#latest = Math.max(Math.round(stamp.time * 1e6), this.#latest + 1);
    return { stamp, at: this.#latest };
  }

  /** @param {{ page: string }} write */
  #keyOfPart({ page }) {
    return `${this.#context.room.uuid} ${page}`;
  }

  /**
   * @param {Write} write
   * @returns {Pair[]}
   */
  #pairsOf(write) {
    return write.values ?? [[this.#keyOfPart(write), write.part?.[1]]];
  }

  /** @param {Write} write */
  #encode({ section, values, part, stamp, at = 0, after, bases }) {
    const time = Math.round(this.#context.time.timeOf(stamp) * 1e6);
    return { section, values: values ?? [["", part]], at: Math.max(at, time), after, bases };
  }

  /** @param {Write} write */
  #show(write) {
    const { name, uuid } = this.#context.room;
    const section = this.section(write.section);
    this.#latest = Math.max(this.#latest, write.at ?? 0);
    for (const [key, value, coding] of this.#pairsOf(write)) {
      section.show(key, { value: coding ? fromBase64(value) : readOnly(value), name, uuid, write });
    }
  }

  /**
   * @param {(Item | CountItem)[]} items
   * @param {boolean} isWhole
   */
  #apply(items, isWhole) {
    const sections = isWhole ? [...this.#sections.values()] : undefined;
    const stale = sections && new Map(sections.map((section) => [section, new Set(section.items.keys())]));
    for (const section of sections ?? []) section.forgetCounts();
    for (const fields of items) {
      if (fields[0] === null) {
        this.section(fields[1]).tally.put(fields);
        continue;
      }
      const [place, key, time, flags, name, uuid, json] = fields;
      const section = this.section(place);
      const value = flags & BYTES ? fromBase64(json) : readOnly(json);
      const item = json === undefined ? undefined : { value, time, name, uuid: uuid || undefined };
      stale?.get(section)?.delete(key);
      this.#latest = Math.max(this.#latest, time);
      section.put(key, item, flags & UNSEEN ? this.#context.room.uuid : undefined);
    }
    for (const [section, keys] of stale ?? []) {
      for (const key of keys) section.put(key);
    }
  }

  /**
   * @param {Map<Write | Pick<Write, "section" | "values">, Failure | undefined>} ended
   * @param {number} time of the items that the gateway has written
   */
  #settle(ended, time) {
    const deleted = new Map();
    this.#latest = Math.max(this.#latest, time);
    for (const [write, failure] of ended) {
      for (const pair of write.values ?? []) {
        if (pair.length === 1) deleted.set(slotOf(write.section, pair[0]), "page" in write ? write.at : 0);
      }
      if (!("page" in write)) continue; // a decision is not shown before its answer
      for (const [key] of this.#pairsOf(write)) this.section(write.section).settle(key, write, Boolean(failure));
      if (write.part && failure) this.#takeBack(write);
    }
    if (deleted.size && time) this.#follow(deleted, time);
  }

  /**
   * Takes a refused amount out of the later parts of its page.
   * @param {Write} refused
   */
  #takeBack({ page, section, amount = 0 }) {
    for (const write of this.#writes) {
      if (write.page !== page || write.section !== section || !write.part) continue;
      write.part[1] -= amount;
      this.#context.outbox.keep(write);
      this.#show(write);
    }
  }

  /**
   * A deletion can have the time at which it arrived. Writes that were made after its call must win, even if before then.
   * @param {Map<string, number>} deleted with the times of their calls; 0 for a decision, which all waiting writes follow
   * @param {number} time
   */
  #follow(deleted, time) {
    for (const write of this.#writes) {
      const again = (write.values ?? []).filter(
        ([key]) => (write.at ?? 0) > (deleted.get(slotOf(write.section, key)) ?? Infinity),
      );
      if (!again.length) continue;
      write.after = { ...write.after, ...Object.fromEntries(again.map(([key]) => [key, time])) };
      this.#context.outbox.keep(write);
    }
  }
}
