// Keeps films in the storage of this browser, in pieces, so that a download continues after an interruption.
import { address, call, fetchSubtitles, isRefusal, messageOf, redraw, urlOf } from "./computer.js";
import { explain, t } from "./page.js";
import { askToPersist, transact } from "./storage.js";
import { namesakesOf, titleWithFolders } from "./titles.js";
import { chooseSound, conversionOf, decodes, mustConvert, subtitlesOf } from "./tracks.js";
import { byName, sleep, toast } from "./zyre-kit.js";
import { fetchSignedIn } from "./zyre-login.js";
import { isWebKit, timeLimit } from "./zyre-safari.js";

/** @typedef {import("./computer.js").Film} Film */
/**
 * A film that is kept or wanted. It gets the optional fields when its turn comes.
 * @typedef {object} Download
 * @property {number} have bytes
 * @property {number} [total] bytes
 * @property {import("./tracks.js").About} [about] with the texts of the subtitles
 * @property {string[]} [namesakes] keep its title the same without the computer
 * @property {Blob} [poster]
 * @property {(Blob | undefined)[]} [folderPosters] of its folder, and of those above it
 * @property {number} [sound]
 * @property {boolean} [isConverted]
 * @property {boolean} [copy] whether a conversion may leave the pictures as they are
 */
/** @typedef {Film & Download} KeptFilm */

const PIECE = 8 << 20; // bytes
const PIECE_TIME = 120_000; // ms, after which the piece is asked for again

/** @param {string} id */
const piecesOf = (id) => IDBKeyRange.bound([id, 0], [id, Infinity]);

/** The films that are kept or wanted, by id. @type {Map<string, KeptFilm>} */
export const kept = new Map();
/** The reasons why wanted films are not fetched, by id. @type {Map<string, string>} */
export const failures = new Map();
/** The part of each film that the computer has converted. @type {Map<string, number>} */
const converted = new Map();

export async function loadKept() {
  const request = await transact("readonly", (films) => films.getAll()).catch(() => undefined);
  for (const film of request?.result ?? []) kept.set(film.id, film);
}

/** Returns the complete copy of a film, if this device has one. @param {Film} film */
export function copyOf({ id }) {
  const own = kept.get(id);
  return own?.have && own.have === own.total ? own : undefined;
}

/** @param {Film} film */
export const isFetching = (film) => kept.has(film.id) && !copyOf(film) && !failures.has(film.id);

/** Returns a few words about the download of a film, or none. @param {Film} film */
export function keptText(film) {
  const own = kept.get(film.id);
  if (!own) return "";
  if (!isFetching(film)) return copyOf(film) ? t("kept") : t("not-kept");
  if (!urlOf(film)) return t("not-kept-yet");
  const part = converted.get(film.id) ?? 1;
  if (part < 1) return t("converting", { percent: Math.floor(100 * part) });
  return t("keeping", { percent: Math.floor((100 * own.have) / (own.total || 1)) });
}

/** @param {KeptFilm} film */
export async function blobOf(film) {
  const { result } = await transact("readonly", (_, pieces) => pieces.getAll(piecesOf(film.id)));
  const blob = new Blob(result, { type: "video/mp4" });
  if (blob.size === film.total) return blob;
  await forget([film]);
  throw Object.assign(new Error(t("deleted")), { code: "film-deleted" });
}

/** Adds films to the downloads. Those that have failed are tried again.
 * @param {Film[]} wanted @param {Partial<Download>} [known] facts that the player has found out */
export async function want(wanted, known) {
  askToPersist();
  const added = wanted
    .filter(({ id }) => !kept.has(id))
    .map(({ id, name, size }) => ({ id, name, size, have: 0, namesakes: namesakesOf(name), ...known }));
  await transact("readwrite", (films) => added.map((film) => films.put(film)));
  for (const film of added) kept.set(film.id, film);
  for (const { id } of wanted) failures.delete(id);
}

/** @param {Film[]} unwanted */
export function forget(unwanted) {
  for (const { id } of unwanted) {
    for (const table of [kept, failures, converted]) table.delete(id);
  }
  return transact("readwrite", (films, pieces) => {
    for (const { id } of unwanted) {
      films.delete(id);
      pieces.delete(piecesOf(id));
    }
  });
}

/** Stores a step of a download, unless the film was removed in the meantime.
 * @param {KeptFilm} film @param {Partial<Download>} changes @param {(pieces: IDBObjectStore) => void} [changePieces] */
async function update(film, changes, changePieces) {
  if (kept.get(film.id) !== film) return;
  const changed = { ...film, ...changes };
  await transact("readwrite", (films, pieces) => {
    changePieces?.(pieces);
    films.put(changed);
  });
  if (kept.get(film.id) === film) kept.set(film.id, changed);
}

/** Returns the English sentence of a refusal, for the store, and throws an interruption on. @param {any} error */
function refusalOf(error) {
  if (!isRefusal(error)) throw error;
  return error.message;
}

/** WebKit on Linux often fails at a large stored film with its index at the end. A conversion puts the index first. */
const needsEarlyIndex = () => isWebKit() && navigator.platform.startsWith("Linux");

/** Stores the subtitles and the posters of a film, and decides on its form. @param {KeptFilm} film */
async function prepare(film) {
  const { id, name } = film;
  /** @type {import("./tracks.js").About} */
  const about = await call("about", { name });
  const damage = about.sounds && (await call("damage", { name }));
  if (damage && !about.video) throw Object.assign(new Error(damage), { why: "call" });
  if (damage) toast(explain(damage)); // its beginning plays
  for (const track of subtitlesOf(about).filter(({ problem }) => !problem)) {
    try {
      track.text = await fetchSubtitles(film, track, () => kept.get(id) === film);
    } catch (error) {
      track.problem = refusalOf(error);
    }
  }
  const lacks = (/** @type {unknown} */ error) => void refusalOf(error);
  const poster = await call("preview", { name }).catch(lacks);
  const folders = name.split("/").slice(0, -1);
  const folderPosters = await Promise.all(folders.map((_, up) => call("folder_poster", { name, up }).catch(lacks)));
  const sound = film.sound ?? chooseSound(film, about);
  const copy = film.copy ?? decodes(about);
  const isConverted = mustConvert(about, sound) || (about.isConvertible && (!copy || needsEarlyIndex()));
  await update(film, { about, poster, folderPosters, sound, copy, isConverted });
}

/** @param {KeptFilm} film @param {string} url */
async function fetchPiece(film, url) {
  const headers = { Range: `bytes=${film.have}-${film.have + PIECE - 1}` };
  const answer = await fetchSignedIn(url, { headers, cache: "no-store", signal: timeLimit(PIECE_TIME) });
  const total = Number(answer.headers.get("Content-Range")?.split("/")[1]);
  const piece = await answer.blob();
  if (film.have && total && total !== film.total) return startAgain(film, { total });
  if (answer.status !== 206) throw new TypeError("the host has started again");
  await update(film, { total, have: film.have + piece.size }, (pieces) => pieces.put(piece, [film.id, film.have]));
}

/** @param {KeptFilm} film @param {Partial<Download>} changes */
const startAgain = (film, changes) =>
  update(film, { ...changes, have: 0 }, (pieces) => pieces.delete(piecesOf(film.id)));

/** Does the next step of a download. @param {KeptFilm} film @param {string} url of its file */
async function advance(film, url) {
  if (!film.about) return prepare(film);
  if (!film.isConverted) return fetchPiece(film, url);
  // The converted file of an earlier version may have the same size, but its parts lie in another order.
  if (film.sound === undefined) return startAgain(film, { about: undefined, copy: false });
  const fields = conversionOf(film, film.about, film.sound, Boolean(film.copy));
  converted.set(film.id, await call("convert", fields));
  await (converted.get(film.id) === 1 ? fetchPiece(film, address("converted", fields)) : sleep(0.5));
}

/** Stops a download. A full or refusing storage stops all. @param {KeptFilm} film @param {any} error */
function fail(film, error) {
  const stopped = error.why === "storage" ? [...kept.values()].filter(isFetching) : [film];
  for (const { id } of stopped) failures.set(id, messageOf(error));
  toast(t("film-problem", { title: titleWithFolders(film.name), problem: messageOf(error) }));
}

/** Fetches the wanted films in the order of their names, for as long as the page is open. */
export async function fetchWanted() {
  for (;;) {
    const waiting = [...kept.values()].filter((film) => isFetching(film) && urlOf(film));
    const [film] = waiting.sort((one, other) => byName(one.name, other.name));
    if (!film) {
      await sleep(0.3);
      continue;
    }
    await advance(film, urlOf(film) ?? "").catch((error) => (isRefusal(error) ? fail(film, error) : sleep(1)));
    redraw();
  }
}
