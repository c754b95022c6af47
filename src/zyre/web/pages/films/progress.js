// What this device remembers about each film, above all how far it was watched.
import { remembered } from "./page.js";

/** @typedef {import("./computer.js").Film} Film */

const WATCHED = 0.9; // part of a film after which it counts as watched; few people stay for the credits
const OVER = 0.97; // part after which it starts from the beginning next time
const BEGUN = 3; // seconds before which no place is remembered

/** A film's keys in localStorage are these words and its id. renames.js moves them all if the id changes. */
export const PREFIXES = {
  place: "zyre-film",
  watched: "zyre-watched",
  sound: "zyre-film-sound",
  subtitles: "zyre-film-subtitles",
  fingerprint: "zyre-film-fingerprint",
};

/** Reads or writes one fact about a film. @param {{id: string}} film @param {keyof typeof PREFIXES} kind @param {string} [value] */
export const fact = ({ id }, kind, value) => remembered(`${PREFIXES[kind]} ${id}`, value);

/** Returns the ids of the films about which something is remembered. */
export function rememberedIds() {
  const pattern = new RegExp(`^(?:${Object.values(PREFIXES).join("|")}) (.+)`);
  try {
    return Object.keys(localStorage).flatMap((key) => pattern.exec(key)?.[1] ?? []);
  } catch {
    return []; // the browser forbids the storage
  }
}

/** `time` is when the film played last, or 0 in a place that version 1.0 or earlier has stored. @param {Film} film */
export function placeOf(film) {
  const [second, length, time] = fact(film, "place").split(" ").map(Number);
  return { second: second || 0, length: length || 0, time: time || 0 };
}

/** @param {Film} film @param {number} second @param {number} length */
export function notePlace(film, second, length) {
  fact(film, "place", second > OVER * length || second < BEGUN ? "" : `${second.toFixed(1)} ${length} ${Date.now()}`);
}

/** @param {number} second @param {number} length */
export const isNearEnd = (second, length) => second > WATCHED * length;

/** @param {Film} film */
export const isWatched = (film) => Boolean(fact(film, "watched"));

/** @param {Film} film @param {boolean} watched */
export const setWatched = (film, watched) => fact(film, "watched", watched ? "yes" : "");

/** A watched film counts, too, if somebody has begun it again. @param {Film} film */
export function isBegun(film) {
  const { second, length, time } = placeOf(film);
  return second > 0 && !(isWatched(film) && (!time || isNearEnd(second, length)));
}

/** Returns the films that are begun, the last played first. @param {Film[]} films */
export const begunOf = (films) => films.filter(isBegun).sort((one, other) => placeOf(other).time - placeOf(one).time);
