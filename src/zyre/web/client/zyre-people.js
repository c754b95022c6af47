// room.people, room.me and room.show().
import { attempt } from "./zyre-connection.js";
import { Guests } from "./zyre-guests.js";
import { ShownFields } from "./zyre-shown.js";
import { Mirror, makeStore, RoomError } from "./zyre-store.js";

/** @typedef {import("./zyre-shown.js").Fields} Fields */
/** @typedef {import("./zyre-guests.js").About} About */
/** @typedef {import("./zyre-guests.js").Entry} Entry */

const SHOW_PAUSE = 50; // ms for each frame with the own fields

/** Sends the own fields, and confirms the gateway's frames, so that old positions never queue up for a slow page. */
class Sender {
  #context;
  #own;
  #nextAt = 0;
  /** @type {number | undefined} */
  #seen;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #fieldTimer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #confirmationTimer;

  /**
   * @param {any} context
   * @param {ShownFields} own
   */
  constructor(context, own) {
    this.#context = context;
    this.#own = own;
  }

  onWelcome() {
    this.#seen = undefined;
    if (this.#context.room.rights !== "nothing") this.#own.repeat();
    this.send();
  }

  send() {
    clearTimeout(this.#fieldTimer);
    clearTimeout(this.#confirmationTimer);
    const changes = this.#own.takeUnsent();
    const fields = changes.length ? { changes } : {};
    this.#context.link.tell("show", { hidden: globalThis.document?.hidden, seen: this.#seen, ...fields });
    this.#fieldTimer = this.#confirmationTimer = this.#seen = undefined;
  }

  /** A frame may leave half a pause early. Otherwise a page that moves at just this rate would fall behind. */
  sendSoon() {
    if (this.#fieldTimer) return;
    const now = performance.now();
    const wait = Math.min(SHOW_PAUSE, this.#nextAt - now - SHOW_PAUSE / 2);
    this.#nextAt = Math.min(Math.max(this.#nextAt, now), now + 1.5 * SHOW_PAUSE) + SHOW_PAUSE;
    if (wait > 0) this.#fieldTimer = setTimeout(() => this.send(), wait);
    else this.send();
  }

  /**
   * The confirmation waits for the next own fields, which saves a frame while this guest moves, too.
   * @param {number} seen
   */
  confirm(seen) {
    this.#seen = seen;
    this.#confirmationTimer ??= setTimeout(() => this.send(), SHOW_PAUSE);
  }
}

class PacedMirror extends Mirror {
  #sender;

  /**
   * @param {any} context
   * @param {string} name
   * @param {(items: any[][], isWhole: boolean) => void} apply
   * @param {Sender} sender
   */
  constructor(context, name, apply, sender) {
    super(context, name, apply, { brief: true });
    this.#sender = sender;
  }

  /** @param {any} frame */
  receive(frame) {
    super.receive(frame);
    if (frame.confirm && !frame.more) this.#sender.confirm(frame.n);
  }
}

/**
 * Follows the guests in a group. Without a group, the list has only this guest.
 * @param {any} context
 * @param {{ stamp(): import("./zyre-time.js").Stamp, onSure(listener: () => void): void }} time
 * @param {string} [group]
 */
export function openPeople(context, time, group) {
  const { room, link, onChange } = context;
  const guests = new Guests();
  const own = new ShownFields(room);
  const sender = new Sender(context, own);
  /** @type {Partial<About>} */
  let listed = {};
  let confirmedHeaders = {};
  let me = guests.entryOf(room.uuid);
  let wasSubscribed = false;
  let isOwnOutdated = false; // until a new connection has brought the fields of the other tabs

  const ownFields = () => own.values();
  /** @param {Entry} entry */
  const personOf = (entry) => (entry === me ? entry.ownPerson(ownFields, room.name) : entry.person());
  /** @param {Entry} entry */
  const changeOf = (entry) => ({ key: entry.uuid, value: entry.is || entry === me ? personOf(entry) : undefined });
  const everything = () => {
    wasSubscribed = true;
    return guests.order.map(changeOf);
  };
  const [store, touch] = makeStore(() => guests.order.map(personOf), everything, onChange);
  /** @param {Entry[]} entries */
  const announce = (entries) => touch(wasSubscribed ? entries.map(changeOf) : []);
  const announceOwn = () => announce([me.change()]);

  /** @type {(items: any[][], isWhole: boolean) => void} */
  const apply = (items, isWhole) => {
    const changed = guests.apply(items, isWhole, room.uuid);
    const { is = listed } = me;
    if (is.color !== listed.color) attempt(() => Object.assign(link.identity.phone, { "zyre-color": is.color }));
    listed = is;
    announce(changed);
  };

  guests.apply([], true, room.uuid);
  link.listen("visibilitychange", () => sender.send());
  time.onSure(() => {
    if (!own.correctStamps()) return;
    announceOwn();
    sender.sendSoon();
  });
  return {
    store,
    loaded: group === undefined || new PacedMirror(context, `people ${group}`, apply, sender).loaded,
    /** The fields for the first frame of the next connection. */
    get hello() {
      return { ...(listed.since && { color: listed.color, since: listed.since }), ...confirmedHeaders };
    },
    me: () => personOf(me),
    /** @param {About} [person] this guest, for a page in a crowd */
    onWelcome(person) {
      if (me.uuid !== room.uuid) me = guests.entryOf(room.uuid); // a copied tab has become a guest of its own
      if (person) apply([[room.uuid, "is", person]], true);
      isOwnOutdated = true;
      sender.onWelcome();
    },
    /** @param {{ changes: import("./zyre-shown.js").Change[], headers?: object, stamps?: object }} frame */
    onShown({ changes, headers, stamps }) {
      if (headers) confirmedHeaders = { headers, stamps };
      own.merge(changes);
      if (changes.length || isOwnOutdated) announceOwn();
      isOwnOutdated = false;
    },
    /** @param {Fields} fields */
    show(fields) {
      if (room.rights === "nothing") throw new RoomError("rights", "This link is read-only.");
      own.set(fields, time.stamp());
      announceOwn();
      sender.sendSoon();
    },
  };
}
