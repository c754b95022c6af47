// room.state(): the calls of a shared state, its maps and its counters, and the checks of their arguments.
import { knownOptions, reportArgument } from "./zyre-arguments.js";
import { isUntouched } from "./zyre-bytes.js";
import { encode } from "./zyre-connection.js";
import { mayBeIgnored } from "./zyre-farewell.js";
import { Replica } from "./zyre-replica.js";
import { RoomError, toBase64 } from "./zyre-store.js";
import { ownerOf } from "./zyre-tally.js";
import { checked, isPlain } from "./zyre-values.js";

/** @import { Context } from "./zyre-outbox.js" */
/** @import { Section } from "./zyre-section.js" */
/** @import { Pair } from "./zyre-unsent.js" */

// Limits in bytes, as in Python.
const LONGEST_NAME = 253;
const LONGEST_KEY = 1024;
const LONGEST_WRITE = 8 << 20;
const LARGEST_AMOUNT = 1e300;
const CENTURY = 100 * 366 * 86400;
const HIDDEN = "In a crowd, the function for set() can read neither a whole map nor the key of another guest.";

/** @param {unknown} name */
function checkName(name) {
  const size = encode(`${name ?? ""}`).length;
  if (size && size <= LONGEST_NAME) return `${name}`;
  throw new RoomError("value", `The name of a map or counter has 1 to ${LONGEST_NAME} bytes.`, name);
}

/**
 * Returns the pairs for a frame, and their size.
 * @param {any} patch
 * @returns {[Pair[], number]}
 */
function checkPatch(patch) {
  if (typeof patch?.then === "function") throw new RoomError("value", "The function for set() must not be async.");
  if (!isPlain(patch)) {
    throw new RoomError("value", "set() takes an object such as { scene: 3 }, or a function that returns one.");
  }
  let size = 0;
  /** @type {Pair[]} */
  const pairs = Object.entries(patch).map(([key, value]) => {
    const [own, bytes] = value === undefined ? [value, 0] : checked(key, value);
    const { length } = encode(key);
    if (length > LONGEST_KEY)
      throw new RoomError("size", `A key has at most ${LONGEST_KEY} bytes, not ${length}.`, key);
    size += length + bytes + 8;
    if (own === undefined) return [key];
    return own instanceof Uint8Array ? [key, toBase64(own), "base64"] : [key, own];
  });
  if (size > LONGEST_WRITE) throw new RoomError("size", `One set() has at most ${LONGEST_WRITE >> 20} MiB.`);
  return [pairs, size];
}

/**
 * Runs set() with a function.
 * @param {Replica} replica
 * @param {Section} section
 * @param {(key: string | null) => boolean} isHidden whether the page lacks a key; null stands for all
 * @param {(now: object) => any} choose
 * @returns {Promise<boolean>}
 */
const decide = (replica, section, isHidden, choose) =>
  new Promise((resolve, reject) => {
    let hasChosen = false;
    const written = replica.decide(section, () => {
      try {
        const [patch, reads] = section.confirmed.watch(choose);
        if ([...reads].some(isHidden)) throw new RoomError("value", HIDDEN);
        hasChosen = Boolean(patch);
        const [pairs] = checkPatch(patch || {});
        // In { ...now, key: value }, most values are not new, and may belong to others.
        /** @param {string} key */
        const isOld = (key) =>
          reads.has(key) && section.items.has(key) && isUntouched(patch[key], section.items.get(key)?.value);
        return { values: pairs.filter(([key]) => !isOld(key)), reads };
      } catch (error) {
        reject(error);
      }
    });
    written.then((isDone) => resolve(isDone && hasChosen), reject);
  });

/**
 * @param {Context} context
 * @param {Replica} replica
 * @param {Section} section
 * @param {number} [until]
 */
function mapOf({ room, link, outbox, crowd }, replica, section, until) {
  /** @param {string | null} key */
  const isHidden = (key) =>
    Boolean(crowd && section.name) && (key === null || (ownerOf(key) ?? room.uuid) !== room.uuid);
  const isClosed = () => until !== undefined && room.clock.now() > until;
  const checkInTime = () => replica.checkInTime(section, until);
  replica.deadlines.set(section.name, until);
  /** @param {any} patch */
  const write = async (patch) => {
    outbox.checkOpen();
    checkInTime();
    if (typeof patch === "function") {
      return decide(replica, section, isHidden, (now) => {
        checkInTime();
        return patch(now);
      });
    }
    const [values, size] = checkPatch(patch);
    return !values.length || replica.set(section, values, size, until);
  };
  /** @param {any} patch */
  const set = (patch) => mayBeIgnored(link, write(patch));
  /** @param {unknown} [argument] an event, if a page uses this function as a listener */
  const clear = (argument) => {
    // An author who names keys wants to keep the others, so delete nothing.
    if (typeof argument === "string" || Array.isArray(argument)) {
      reportArgument("clear", "takes no keys, and has deleted nothing. To delete one, use set({ key: undefined }).");
      return Promise.resolve(false);
    }
    return set(Object.fromEntries(section.keys().map((key) => [key, undefined])));
  };
  return {
    get data() {
      return section.read();
    },
    get closed() {
      return isClosed();
    },
    get tally() {
      return section.tally.store;
    },
    subscribe: section.subscribe.bind(section),
    follow: section.follow,
    set,
    clear,
  };
}

/**
 * @param {Context} context
 * @param {Replica} replica
 * @param {Section} section
 */
function counterOf({ link, outbox }, replica, section) {
  /** @param {number} amount */
  const add = async (amount) => {
    outbox.checkOpen();
    if (Number.isFinite(amount) && Math.abs(amount) <= LARGEST_AMOUNT) return replica.add(section, amount);
    throw new RoomError("value", `${String(amount)} cannot be added: give a number.`);
  };
  return {
    get data() {
      return section.store.data;
    },
    subscribe: section.store.subscribe,
    add: (amount = 1) => mayBeIgnored(link, add(amount)),
  };
}

/**
 * @param {Context} context
 * @param {string} group
 */
export async function openState(context, group) {
  const replica = new Replica(context, group);
  await replica.loaded;
  return Object.assign(mapOf(context, replica, replica.section()), {
    /**
     * @param {string} name
     * @param {{ until?: number }} [options]
     */
    map(name, options) {
      const { until } = knownOptions("state.map", options, ["until"]);
      if (until !== undefined && !(until < context.room.clock.now() + CENTURY || until === Infinity)) {
        const remedy = "it must be a time of room.clock in seconds, such as room.clock.now() + 30";
        throw new RoomError("value", `until is ${until}; ${remedy}.`);
      }
      return mapOf(context, replica, replica.section(`=${checkName(name)}`), until);
    },
    /** @param {string} name */
    counter: (name) => counterOf(context, replica, replica.section(`+${checkName(name)}`)),
  });
}
