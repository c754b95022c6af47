// The database with the kept films. Each of its failures becomes a sentence for people.
import { t } from "./page.js";

const PATIENCE = 10_000; // ms; Safari sometimes never opens a database

/** @type {Promise<IDBDatabase> | undefined} */
let database;
let isPersistent = false;

/** @returns {Promise<IDBDatabase>} */
const open = () =>
  new Promise((resolve, reject) => {
    const request = indexedDB.open("zyre films");
    request.onupgradeneeded = () => {
      request.result.createObjectStore("films", { keyPath: "id" });
      request.result.createObjectStore("pieces");
    };
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
    setTimeout(reject, PATIENCE);
  });

/**
 * Runs one transaction. It is tried twice, because Safari loses its connection to the database in the background.
 * @template T
 * @param {IDBTransactionMode} mode
 * @param {(films: IDBObjectStore, pieces: IDBObjectStore) => T} action
 * @returns {Promise<T>}
 */
export async function transact(mode, action, isLastTry = false) {
  try {
    database ??= open();
    const both = (await database).transaction(["films", "pieces"], mode);
    const result = action(both.objectStore("films"), both.objectStore("pieces"));
    await new Promise((resolve, reject) => {
      both.oncomplete = resolve;
      both.onabort = both.onerror = ({ target }) => reject(/** @type {IDBRequest} */ (target).error);
    });
    return result;
  } catch (error) {
    database?.then((broken) => broken.close()).catch(() => {});
    database = undefined;
    const isFull = error instanceof Error && error.name === "QuotaExceededError";
    if (!isFull && !isLastTry) return transact(mode, action, true);
    const [code, text] = isFull ? ["no-room-for-film", t("no-room")] : ["film-not-stored", t("not-stored")];
    throw Object.assign(new Error(text), { why: "storage", code });
  }
}

/** @param {Promise<boolean> | undefined} answer */
async function notePersistence(answer) {
  isPersistent = Boolean(await answer?.catch(() => false));
}

/** Asks the browser never to delete the films. Only encrypted pages can ask, and the browser may refuse. */
export const askToPersist = () => notePersistence(navigator.storage?.persist?.());

/** Returns sentences about the risk that the browser deletes a kept film, or an empty text.
 * @param {boolean} isSafari */
export function riskOfDeletion(isSafari) {
  if (isPersistent) return "";
  return isSafari ? t("risk-unused") : t("risk-full");
}

/** Returns the bytes that the browser still allows this site, if it tells. On plain HTTP, only Chromium does.
 * @returns {Promise<number | undefined>} */
export async function freeSpace() {
  const { usage = 0, quota } = (await navigator.storage?.estimate?.().catch(() => undefined)) ?? {};
  if (quota) return Math.max(0, quota - usage);
  const older = Reflect.get(navigator, "webkitTemporaryStorage");
  if (!older) return undefined;
  return new Promise((resolve) => {
    const tell = (/** @type {number} */ used, /** @type {number} */ allowed) => resolve(Math.max(0, allowed - used));
    older.queryUsageAndQuota(tell, () => resolve(undefined));
  });
}

notePersistence(navigator.storage?.persisted?.());
