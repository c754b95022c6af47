// Keeps texts by key in the browser, for all its tabs: the unsent writes of all rooms.
//
// They are in IndexedDB. localStorage is the spare for a full or forbidden database, and for a page that is being left,
// because it is synchronous. Changes are stored in their order, so another tab never finds a write without those before it.
import { attempt } from "./zyre-connection.js";

const DATABASE = "zyre";
const TABLE = "unsent";
const SPARE = "zyre-unsent ";
// The first character of a spare item: whether earlier texts of its page may be in the database.
const ALONE = "=";
const FOLLOWS = "+";
const PATIENCE = 3000; // ms; Safari sometimes never answers a request

/** @type {Map<string, string | null>} changes that are not stored yet; null deletes */
const pending = new Map();
/** @type {Map<string, string>} the texts of this page, in case the browser deletes the database */
const own = new Map();
/** @type {Set<string>} keys for which both storages had no room */
export const failed = new Set();
/** @type {Set<string>} keys that this page has put into the database, or found there */
const inDatabase = new Set();
/** @type {Promise<IDBDatabase> | undefined} */
let database;
/** @type {Promise<void> | undefined} */
let saving;
let hasNews = false;
let mustSync = false;
let isLeaving = false;
let isSpareDue = false;

/** @returns {Promise<IDBDatabase>} */
const openDatabase = () =>
  new Promise((resolve, reject) => {
    const request = indexedDB.open(DATABASE);
    request.onupgradeneeded = () => request.result.createObjectStore(TABLE);
    request.onerror = () => reject(request.error);
    request.onsuccess = () => {
      request.result.onversionchange = request.result.onclose = () => {
        request.result.close();
        storeAgain();
      };
      resolve(request.result);
    };
  });

function storeAgain() {
  const changes = new Map([...own, ...pending]);
  pending.clear();
  for (const change of changes) pending.set(...change);
  database = undefined;
  save();
}

/**
 * Runs one transaction. After a failure, the next one opens the database again: Safari loses it in the background.
 * @template T
 * @param {IDBTransactionMode} mode
 * @param {(table: IDBObjectStore) => T} action
 * @param {IDBTransactionDurability} durability
 * @returns {Promise<T | undefined>} undefined after a failure
 */
async function transact(mode, action, durability = "relaxed") {
  database ??= openDatabase();
  const opened = database;
  try {
    const transaction = (await opened).transaction(TABLE, mode, { durability });
    const result = action(transaction.objectStore(TABLE));
    transaction.commit?.(); // otherwise, it waits for this page's event loop
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = reject;
    });
    return result;
  } catch {
    if (database === opened) database = undefined;
    opened.then((broken) => broken.close()).catch(() => {});
  }
}

/**
 * @template T
 * @param {Promise<T>} promise
 * @returns {Promise<T | undefined>} undefined if it takes too long
 */
const inTime = (promise) =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, PATIENCE);
    promise.then(resolve).finally(() => clearTimeout(timer));
  });

/** Makes the pending changes in localStorage as far as it has room, and returns their keys. */
function useSpare() {
  const done = [...pending.keys()].filter((key) => pending.get(key) === null);
  attempt(() => {
    for (const key of done) localStorage.removeItem(SPARE + key);
    for (const [key, text] of pending) {
      if (text === null) continue;
      localStorage.setItem(SPARE + key, (inDatabase.size ? FOLLOWS : ALONE) + text);
      done.push(key);
    }
  });
  return done;
}

async function savePending() {
  const changes = [...pending];
  /** @param {IDBObjectStore} table */
  const action = (table) => changes.map(([key, text]) => (text === null ? table.delete(key) : table.put(text, key)));
  const saved = transact("readwrite", action, mustSync ? "strict" : "relaxed");
  hasNews = mustSync = false;
  const isSaved = await inTime(saved);
  failed.clear();
  if (!isSaved) {
    for (const key of useSpare()) if (pending.get(key) !== null || !inDatabase.has(key)) pending.delete(key);
    for (const [key, text] of pending) if (text !== null) failed.add(key);
    return;
  }
  for (const [key, text] of changes) {
    if (text === null) inDatabase.delete(key);
    else inDatabase.add(key);
    if (pending.get(key) !== text) continue;
    pending.delete(key);
    attempt(() => localStorage.removeItem(SPARE + key));
  }
}

async function saveAll() {
  await undefined; // collects the changes of this step
  while (hasNews && pending.size) await savePending();
  saving = undefined;
}

/** Resolves when all changes are stored, or have failed. Failed ones are tried again. */
export function save() {
  hasNews = true;
  saving ??= saveAll();
  return saving;
}

/**
 * @param {string} key
 * @param {string | null} text null deletes
 * @param {boolean} isUrgent whether the text must survive a loss of power, which costs a sync of the disk
 */
export function store(key, text, isUrgent = false) {
  pending.set(key, text);
  if (text === null) {
    own.delete(key);
    failed.delete(key);
  } else {
    own.set(key, text);
  }
  mustSync ||= isUrgent;
  save();
  if (isSpareDue || !(isLeaving || document.hidden)) return;
  isSpareDue = true;
  queueMicrotask(() => {
    isSpareDue = false;
    useSpare();
  });
}

/**
 * Returns the items of localStorage with keys that begin with a prefix.
 * @param {string} prefix
 * @returns {[string, string][]}
 */
export function localItems(prefix) {
  /** @type {string[]} */
  const names = attempt(() => Object.keys(localStorage)) ?? [];
  return names.filter((name) => name.startsWith(prefix)).map((name) => [name, localStorage.getItem(name) ?? ""]);
}

/**
 * Returns the texts with keys that begin with a prefix. There are none while a database with some of them fails.
 * @param {string} prefix
 */
export async function load(prefix) {
  const spared = localItems(SPARE + prefix);
  const changes = [...pending].filter(([key]) => key.startsWith(prefix));
  /** @param {IDBObjectStore} table */
  const action = (table) => {
    const range = IDBKeyRange.bound(prefix, `${prefix}\uffff`);
    return [table.getAllKeys(range), table.getAll(range)];
  };
  const read = async () => (await transact("readonly", action)) ?? (await transact("readonly", action));
  const requests = await inTime(read());

  /** @type {Map<string, string>} */
  const texts = new Map();
  const [keys = [], values = []] = requests?.map(({ result }) => result) ?? [];
  for (const [index, key] of keys.entries()) {
    texts.set(key, values[index]);
    inDatabase.add(key);
  }
  if (!requests && (inDatabase.size || spared.some(([, text]) => text.startsWith(FOLLOWS)))) return texts;
  for (const [name, text] of spared) texts.set(name.slice(SPARE.length), text.slice(1));
  for (const [key, text] of changes) {
    if (text === null) texts.delete(key);
    else texts.set(key, text);
  }
  return texts;
}

// A phone may drop a hidden tab without notice, and a browser aborts the transactions of a page that is left.
if (globalThis.document) {
  document.addEventListener("visibilitychange", () => document.hidden && useSpare());
  for (const type of ["pagehide", "pageshow"]) {
    addEventListener(type, () => {
      isLeaving = type === "pagehide";
      if (isLeaving) useSpare();
    });
  }
}
