// Decides whether a page's write rests on an earlier read of its key, and so is an update.
//
// The rule is that of zyre/state/reads.py. But a page has no threads that would tell the code that displays a key from
// the code that computes with it. So a read outlasts its step only if the script has taken `data` from the store in
// that step, outside any listener. A step ends at the next `await`.
import { encode } from "./zyre-connection.js";
import { listenerCall } from "./zyre-listeners.js";

/** @import { Pair } from "./zyre-unsent.js" */
/** @typedef {{ value: any, time: number }} Version `time` is that of the gateway's item, or 0 for a missing key */

const MOMENT = 500; // ms; a write that follows a read of its key so soon is always an update
const LONGEST_LABEL = 42; // bytes of JSON
const MOST_READS = 100_000;

/**
 * Whether a value may have been computed from an old one, although the read was some time ago.
 * @param {unknown} old
 * @param {Pair} pair
 */
function isRewrite(old, [, value, coding]) {
  if (value === null || typeof value === "boolean") return false;
  if (coding || typeof value !== "string") return true;
  if (typeof old !== "string" || !value) return false;
  if ([old, value].some((text) => encode(JSON.stringify(text)).length > LONGEST_LABEL)) return true;
  const [one, other] = [old.toLowerCase(), value.toLowerCase()];
  return one.includes(other) || other.includes(one);
}

/** Whether the script is handling an event of an element, such as the input of a slider. */
const isUserInput = () => Boolean(/** @type {any} */ (globalThis).event?.target?.nodeType);

/** What a page has read from one section, and has not written since. */
export class Reads {
  /** @type {Map<string, Version>} */
  #ofStep = new Map();
  /** @type {Map<string, Version>} of the listener's call with the number `#call` */
  #ofListener = new Map();
  #call = 0;
  /** @type {Map<string, { version: Version, at: number, hasShownNewer: boolean }>} */
  #lasting = new Map();
  #isInStep = false;
  #hasTakenData = false;
  /** @type {{ data: object, written: Set<string> } | undefined} the last `data` that the script has taken */
  #taken;

  #beginStep() {
    if (this.#isInStep) return;
    this.#isInStep = true;
    queueMicrotask(() => {
      this.#isInStep = this.#hasTakenData = false;
      this.#ofStep.clear();
    });
  }

  /**
   * Notes that the script takes `data` from the store.
   * @param {object} data
   */
  noteData(data) {
    if (listenerCall()) return;
    this.#beginStep();
    this.#hasTakenData = true;
    if (this.#taken?.data !== data) this.#taken = { data, written: new Set() };
  }

  /** Notes a new listener. A framework takes `data`, subscribes, and then reads the keys for its first display. */
  noteListener() {
    this.#hasTakenData = false;
    this.#taken = undefined;
  }

  /**
   * @param {string} key
   * @param {Version} version
   */
  note(key, version) {
    const call = listenerCall();
    if (call) {
      if (call !== this.#call) this.#ofListener.clear();
      this.#call = call;
      this.#ofListener.set(key, version);
    } else {
      this.#beginStep();
      this.#ofStep.set(key, version);
    }
    const earlier = this.#lasting.get(key);
    if (call || !this.#hasTakenData) {
      if (earlier && earlier.version !== version) earlier.hasShownNewer = true;
      return;
    }
    if (!earlier && this.#lasting.size >= MOST_READS) this.#lasting = new Map([...this.#lasting].slice(MOST_READS / 2));
    this.#lasting.delete(key); // the oldest reads are forgotten first
    this.#lasting.set(key, { version, at: performance.now(), hasShownNewer: false });
  }

  /**
   * Returns the version on which a write rests, if any, and forgets the read for later steps.
   * @param {Pair} pair
   * @param {Version} missing the version of the key if it was missing
   */
  take(pair, missing) {
    const [key] = pair;
    const version = pair.length > 1 ? this.#versionFor(pair, missing) : undefined;
    this.#lasting.delete(key); // a second write in this step may replace the first one, so it needs the same base
    this.#taken?.written.add(key);
    return version;
  }

  /**
   * Whether the script may have looked for a key that its `data` lacked. A plain object doesn't tell us.
   * @param {string} key
   */
  #mayHaveMissed(key) {
    if (!this.#taken || Object.hasOwn(this.#taken.data, key)) return false;
    return this.#hasTakenData || !(this.#taken.written.has(key) || isUserInput());
  }

  /**
   * @param {Pair} pair
   * @param {Version} missing
   */
  #versionFor(pair, missing) {
    const [key] = pair;
    const call = listenerCall();
    const recent = (call && call === this.#call && this.#ofListener.get(key)) || this.#ofStep.get(key);
    if (recent) return recent;
    const read = this.#lasting.get(key);
    if (!read) return this.#mayHaveMissed(key) && isRewrite(undefined, pair) ? missing : undefined;
    // A function that draws often runs as a listener and also directly. Its direct read must not refuse a later input.
    if (read.hasShownNewer && isUserInput()) return undefined;
    return performance.now() < read.at + MOMENT || isRewrite(read.version.value, pair) ? read.version : undefined;
  }
}
