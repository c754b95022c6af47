// Follows films that the host has renamed or moved, so that they keep their place, their tracks and their copy.
//
// A film's id is its size and its path. If an id has vanished, its successor is a film of that size with the same
// fingerprint. Versions up to 1.0 have stored no fingerprints, so for their films the size must decide.
import { call, computer } from "./computer.js";
import { kept, renameKept } from "./keep.js";
import { followRename } from "./player.js";
import { fact, PREFIXES, rememberedIds } from "./progress.js";
import { fileName } from "./titles.js";

/** @typedef {import("./computer.js").Film} Film */
/** @typedef {import("./computer.js").ServedFilm} ServedFilm */

const KINDS = /** @type {(keyof typeof PREFIXES)[]} */ (Object.keys(PREFIXES));

/** The computer's answers, by the id of a film and the time of its last change. @type {Map<string, string>} */
const fingerprints = new Map();

/** Returns nothing if the computer is away. @param {ServedFilm} film */
async function fingerprintOf({ id, name, changed }) {
  const key = `${changed} ${id}`;
  if (!fingerprints.get(key)) fingerprints.set(key, await call("fingerprint", { name }).catch(() => ""));
  return fingerprints.get(key);
}

/** @param {string} id @returns {Film} */
const filmOf = (id) => ({ id, size: Number.parseInt(id, 10), name: id.slice(id.indexOf(" ") + 1) });

/** @param {Film} old @param {Film[]} vanished all films that have vanished */
async function successorOf(old, vanished) {
  const used = new Set([...rememberedIds(), ...kept.keys()]);
  const alike = [...(computer.films?.values() ?? [])].filter(({ size }) => size === old.size);
  const hasSameName = (/** @type {Film} */ { name }) => fileName(name) === fileName(old.name);
  const fingerprint = fact(old, "fingerprint") || kept.get(old.id)?.about?.fingerprint;
  if (!fingerprint) {
    const isOnlyOne = vanished.filter(({ size }) => size === old.size).length === 1;
    const unused = alike.filter(({ id }) => !used.has(id));
    const fitting = unused.some(hasSameName) || !isOnlyOne ? unused.filter(hasSameName) : unused;
    return fitting.length === 1 ? fitting[0] : undefined;
  }
  // The computer may have the film twice. Renaming a file sets its time of change, so the latest is the likeliest.
  const rank = (/** @type {Film} */ film) => 2 * Number(used.has(film.id)) + Number(!hasSameName(film));
  for (const film of alike.sort((one, other) => rank(one) - rank(other) || other.changed - one.changed)) {
    if ((await fingerprintOf(film)) === fingerprint) return film;
  }
}

/** Whatever is already known under the new name stays. @param {Film} old @param {Film} film */
function moveFacts(old, film) {
  for (const kind of KINDS) {
    const value = fact(film, kind) || fact(old, kind);
    if (!value || fact(film, kind, value) === value) localStorage.removeItem(`${PREFIXES[kind]} ${old.id}`);
  }
}

/** @param {string[]} ids of the films that this device knows and the computer lacks */
export async function followRenames(ids) {
  const vanished = ids.map(filmOf);
  for (const old of vanished) {
    const film = await successorOf(old, vanished);
    if (!film || computer.films?.has(old.id)) continue;
    await renameKept(old, film);
    moveFacts(old, film);
    followRename(old, film);
  }
}
