// Fetches the wanted films in pieces, so that a download continues after an interruption.
import { address, call, fetchSubtitles, isRefusal, messageOf, redraw, urlOf } from "./computer.js";
import { converted, failures, isFetching, isWebKitGtk, kept, keyOf, piecesOf } from "./keep.js";
import { explain, t } from "./page.js";
import { transact } from "./storage.js";
import { titleText, titleWithFolders } from "./titles.js";
import { chooseSound, decodes, mustConvert, subtitlesOf } from "./tracks.js";
import { byName, sleep, toast } from "./zyre-kit.js";
import { fetchSignedIn } from "./zyre-login.js";
import { timeLimit } from "./zyre-safari.js";

/** @typedef {import("./keep.js").Download} Download */
/** @typedef {import("./keep.js").KeptFilm} KeptFilm */

const PIECE = 8 << 20; // bytes
const PIECE_TIME = 120_000; // ms, after which the piece is asked for again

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
const needsEarlyIndex = isWebKitGtk;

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
  await update(film, { total, have: film.have + piece.size }, (pieces) => pieces.put(piece, [keyOf(film), film.have]));
}

/** @param {KeptFilm} film @param {Partial<Download>} changes */
const startAgain = (film, changes) => update(film, { ...changes, have: 0 }, (pieces) => pieces.delete(piecesOf(film)));

/** Does the next step of a download. @param {KeptFilm} film @param {string} url of its file */
async function advance(film, url) {
  if (!film.about) return prepare(film);
  if (!film.isConverted) return fetchPiece(film, url);
  // A download that an earlier version has stored begins again: the parts of its converted file lie in another order.
  if (film.sound === undefined) return startAgain(film, { about: undefined, copy: false });
  const fields = { name: film.name, sound: film.sound, copy: Boolean(film.copy) };
  converted.set(film.id, await call("convert", fields));
  await (converted.get(film.id) === 1 ? fetchPiece(film, address("converted", fields)) : sleep(0.5));
}

/** Stops a download. A full or refusing storage stops all. @param {KeptFilm} film @param {any} error */
function fail(film, error) {
  const stopped = error.why === "storage" ? [...kept.values()].filter(isFetching) : [film];
  for (const { id } of stopped) failures.set(id, messageOf(error));
  toast(t("film-problem", { title: titleText(titleWithFolders(film.name)), problem: messageOf(error) }));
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
