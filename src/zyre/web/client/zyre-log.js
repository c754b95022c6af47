// room.log(): the latest records in the event log of a group, and those of this page that have not arrived there.
import { mayBeIgnored } from "./zyre-farewell.js";
import { fromBase64, Mirror, makeStore, RoomError } from "./zyre-store.js";
import { checked, freeze } from "./zyre-values.js";

/** @import { Context } from "./zyre-outbox.js" */
/** @import { Write } from "./zyre-unsent.js" */
/** @typedef {import("./zyre.js").LogRecord<unknown> & { rank?: number }} LogRecord */
/** @typedef {LogRecord & { base64?: string, gap?: true }} Item */

/** @type {(item: Item) => LogRecord} */
const toRecord = ({ base64, gap: _, ...record }) =>
  freeze(base64 === undefined ? record : { ...record, value: fromBase64(base64) });

/** @type {(one: LogRecord, other: LogRecord) => number} */
const byTime = (one, other) => (one.rank ?? one.time) - (other.rank ?? other.time) || (one.id < other.id ? -1 : 1);

/**
 * @param {Context} context
 * @param {string} group
 * @param {number} latest
 */
export async function openLog(context, group, latest) {
  const { room, link, outbox, time, emit, onChange, onUnsent } = context;
  /** @type {LogRecord[]} */
  let records = [];
  let isLoaded = false;
  /** @type {Map<string, unknown>} the unsent values, by the id that their record will have: see record_ids.py */
  const waiting = new Map();
  const [store, touch] = makeStore(
    () => records,
    () => [...records],
    onChange,
  );
  const [unsent, touchUnsent] = makeStore(() => [...waiting.values()], undefined, onUnsent);

  /** @param {Write} write */
  const idOf = ({ page, id, index = 0 }) => `${room.uuid} ${page} ${id} ${index}`;
  /** @param {Write} write */
  const show = (write) => {
    waiting.set(idOf(write), freeze(write.value));
    touchUnsent();
  };
  /** @param {string} id */
  const hide = (id) => waiting.delete(id) && touchUnsent();

  /** @type {(items: Item[], isWhole: boolean) => void} */
  const apply = (items, isWhole) => {
    for (const { id } of items) hide(id); // a record arrives before its confirmation
    const known = new Map(records.map((record) => [record.id, record]));
    const unknown = items.filter(({ id }) => !known.has(id));
    const added = unknown.map(toRecord);
    const old = isWhole ? items.flatMap(({ id }) => known.get(id) ?? []) : records;
    if (!added.length && old.length === records.length) return;
    records = old.concat(added).sort(byTime).slice(-latest);
    const kept = new Set(records);
    const fresh = added.filter((record) => kept.has(record));
    // A snapshot without any known record may begin long after the last one that the listeners have got.
    const isCut = isWhole && !old.length && added.length > 0 && (known.size > 0 || added.length >= latest);
    const hasGap = isCut || fresh.length < added.length || unknown.some(({ gap }) => gap);
    if (isLoaded && hasGap) emit("gap", { missed: 0, group, log: true });
    touch(fresh);
  };

  const [writes, loaded] = outbox.open(new Mirror(context, `log ${group}`, apply, { latest }), {
    isOrdered: true,
    encode: ({ value }) => ({ value }),
    adopt(write) {
      const id = idOf(write);
      if (!records.some((record) => record.id === id)) show(write);
    },
    settle(ended) {
      for (const write of ended.keys()) hide(idOf(/** @type {Write} */ (write)));
    },
  });
  /** @param {unknown} record */
  const append = async (record) => {
    outbox.checkOpen();
    if (record instanceof Uint8Array) throw new RoomError("value", "A record of a page is JSON. Send bytes as a file.");
    const [value, size] = checked("record", record);
    const [write, promise] = writes.add({ value, size, latest, stamp: time.stamp() });
    show(write);
    return promise;
  };
  await loaded;
  isLoaded = true;
  return Object.assign(store, {
    unsent,
    /** @param {unknown} record */
    append: (record) => mayBeIgnored(link, append(record)),
  });
}
