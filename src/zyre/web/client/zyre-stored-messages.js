// The stored form of shouts and whispers that are not confirmed yet: see docs/reference/unsent-messages.md.
import { attempt, read } from "./zyre-connection.js";
import { load, store } from "./zyre-storage.js";
import { fromBase64, toBase64 } from "./zyre-store.js";
import { placeOf } from "./zyre-unsent.js";

/**
 * @typedef {object} Message
 * @property {string} type
 * @property {string | Uint8Array} frame
 * @property {string} by the sender
 * @property {number} n rises with each message of that sender
 * @property {string} [life] of the receipts at the last gateway to which it was sent
 * @property {Origin} [origin] if it is stored
 */
/** @typedef {{ key: string, tab: string, edition: string, stamp: import("./zyre-time.js").Stamp }} Origin */
/** @typedef {Message & { origin: Origin }} Stored */

/** Requests, answers and headers mean nothing without their page. @param {string} type */
export const isLasting = (type) => type === "shout" || type === "whisper";

/** @param {Message["frame"]} frame */
export const fieldsOf = (frame) => read(typeof frame === "string" ? frame : frame.buffer);

/**
 * Returns the beginning of the keys. `forgottenGuest` finds the guest in it.
 * @param {{ site: URL, key: string, guest: string, isOfTab: boolean }} owner
 */
export const prefixOf = ({ site, key, guest, isOfTab }) =>
  `${placeOf(site, key)}${isOfTab ? "tab" : "browser"} ${guest}-messages `;

/** @type {(message: Message, isUrgent?: boolean) => void} */
export function keep({ frame, life, origin }, isUrgent = false) {
  if (!origin) return;
  const { key, ...about } = origin;
  const content = typeof frame === "string" ? { text: frame } : { bytes: toBase64(frame) };
  store(key, JSON.stringify({ ...about, ...content, life }), isUrgent);
}

/** @param {Message} message */
export function forget({ origin }) {
  if (origin) store(origin.key, null);
}

/** May throw. @type {(key: string, item: string) => Stored | undefined} */
function readMessage(key, item) {
  const { text, bytes, life, tab, edition, stamp } = JSON.parse(item);
  const frame = text ?? fromBase64(bytes);
  const { type, by, n, content } = fieldsOf(frame);
  // The gateway would close the connection after any other.
  const hasContent = content.every((/** @type {unknown} */ part) => bytes || typeof part === "string");
  const isWhole = hasContent && isLasting(type) && key.endsWith(` ${by} ${n}`) && Number.isFinite(stamp.time);
  return isWhole ? { type, frame, by, n, life, origin: { key, tab, edition, stamp } } : undefined;
}

/**
 * Returns a list of messages for each sender, the oldest first, and the number of damaged ones, which it deletes.
 * @param {string} prefix
 */
export async function loadMessages(prefix) {
  /** @type {Map<string, Stored[]>} */
  const senders = new Map();
  let damaged = 0;
  for (const [key, item] of await load(prefix)) {
    const message = attempt(() => readMessage(key, item));
    if (message) {
      if (!senders.has(message.by)) senders.set(message.by, []);
      senders.get(message.by)?.push(message);
    } else {
      damaged++;
      store(key, null);
    }
  }
  const lists = [...senders.values()].map((list) => list.sort((one, other) => one.n - other.n));
  return { lists: lists.sort(([one], [other]) => one.origin.stamp.time - other.origin.stamp.time), damaged };
}
