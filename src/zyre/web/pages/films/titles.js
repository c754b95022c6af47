// Turns the names of files and folders into titles. Two files of one folder never get the same title.
import { format, make, t } from "./page.js";

/** The first of the technical words behind a title. None of them is an ordinary word. */
const TECHNICAL = new RegExp(
  `[ ([-](${[
    "(360|480|540|576|720|1080|1440|2160)[pi]|4k(?=$|[)\\]]| (hdr|uhd|web|blu|[xh] ?26|2160))|uhd|hdr10|10bit",
    "blu-?ray|(bd|br|dvd|hd|web|tv)-?rip|web-?dl|hdtv|dvdscr|remux",
    "[xh] ?26[45]|hevc|xvid|divx|aac\\d?|e?ac3|dts|ddp?[257] [01]",
  ].join("|")})(?![a-z\\d])`,
  "i",
);
/** Words before the technical ones that belong to a title unless they are in capitals. */
const EDITION = /( (PROPER|REPACK|[Ii]NTERNAL|LIMITED|COMPLETE|MULT[Ii]|GERMAN|FRENCH|(German )?DL|WEB|AMZN|NF))+$/;
/** A film is part of a series if its path matches one of these. episodes.py reads this table, so use only syntax that
 * Python knows, too. */
const SERIES = {
  episode: /(?:^|[ ._/([-])(?:S(\d{1,2})[ ._]?E(\d{1,3})(?:-?E(\d{1,3}))?|(\d{1,2})x(\d\d))(?![a-z\d]|.*\/)[)\]]?/i,
  inSeason: /(?:^|\/)(?:season|series|staffel|saison|temporada|s)[ ._]?(\d+)\/[^/]*$/i,
  // A title with a year, such as "Saga Episode 1 (1999)", is a film of its own.
  numbered:
    /(?:^|\/)(?!(?:.*[^a-z\d])?(?:19|20)\d\d(?![a-z\d]))(?:[^/]*[ ._([-])?(?:[eé]pisode|epis[oó]dio|folge|ep|e)[ ._]?\d{1,4}(?![a-z\d])[^/]*$/i,
};
/** The name that a phone or camera gives: VID_20260712_153012, PXL_20260712_153012345, VID-20260712-WA0003. */
const RECORDING =
  /^(?:[A-Z]{2,5}[_-])?((?:19|20)\d\d)(0[1-9]|1[0-2])([0-3]\d)[_-](?:([0-2]\d)([0-5]\d)(\d\d)\d*|WA(\d+))(?:\.[LT]S)?$/;
const WHATSAPP = /^WhatsApp Video (\d{4})-(0[1-9]|1[0-2])-(\d\d) \S+ (\d\d)\.(\d\d)\.(\d\d)$/;
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
export const PART = /\b(?:cd|dvd|dis[ck]|part|pt) ?(\d)\b/i;
/** The words by which the versions of one film differ. */
const VERSION =
  /\{edition-.*|\b(4k|3d|hd|sd|extended|theatrical|unrated|uncut|imax|remastered|director.?s|final cut)\b.*/i;
const YEAR = / \(\d{4}\)/;
const RIGHT_TO_LEFT = /[\u0590-\u08ff]/; // Hebrew, Arabic and their neighbours
/** Stands between the parts of a title. Only `titleText` and `writeTitle` may put such a title on the screen. */
const DOT = " · ";

/** @param {string} text */
const trimmed = (text) => text.replace(/^[\s–-]+|[\s([–-]+$/g, "").replace(/\s+/g, " ");

/** Replaces the dots and underscores that stand for spaces. Dates, times and initials keep their dots.
 * @param {string} name */
function withSpaces(name) {
  const usesDots = name.split(".").length > name.split(" ").length && !name.endsWith(".");
  const dateOrDot = /\b\d\d?\.\d\d?\.(\d\d){1,2}\b|\b\d{4}\.\d\d\.\d\d\b|\./g;
  const spaced = name.replaceAll("_", " ");
  if (!usesDots) return spaced;
  const words = spaced.replace(dateOrDot, (found) => (found === "." ? " " : found));
  const initials = /(^| )([A-Z](?: [A-Z])+)(?= |$)/g;
  return words.replace(initials, (_, gap, letters) => `${gap}${letters.replaceAll(" ", ".")}.`);
}

/** Ends a release's title at its last year. The first word is never the year, as in "1917". @param {string} text */
function withYear(text) {
  const years = [...text.matchAll(/ [([]?((?:19|20)\d\d)(?=$|[ )\]])/g)];
  const year = years.filter((found) => Number(found[1]) <= new Date().getFullYear() + 1).pop();
  return year ? `${trimmed(text.slice(0, year.index))} (${year[1]})` : text;
}

/** @param {string} text @param {RegExpExecArray} found */
function episodeTitle(text, found) {
  const last = found[3] ? `–${format.number(Number(found[3]))}` : "";
  const number = t("episode", { season: Number(found[1] ?? found[4]), episode: Number(found[2] ?? found[5]) }) + last;
  const parts = [trimmed(text.slice(0, found.index)), number, trimmed(text.slice(found.index + found[0].length))];
  return parts.filter(Boolean).join(DOT);
}

/** @param {RegExpExecArray} found */
function recordingTitle([, year, month, day, hour, minute, second, number]) {
  // The name has the camera's local time, which no time zone may shift.
  const time = Date.UTC(+year, +month - 1, +day, +(hour ?? 0), +(minute ?? 0), +(second ?? 0));
  const date =
    format.language === "en"
      ? `${Number(day)} ${MONTHS[Number(month) - 1]} ${year}${hour ? `, ${hour}:${minute}:${second}` : ""}`
      : format.date(time, { dateStyle: "medium", timeStyle: hour ? "medium" : undefined, timeZone: "UTC" });
  return hour ? date : t("recording", { date, number: Number(number) });
}

/** Returns the title for a name without an ending. @param {string} name @returns {string} */
export function cleanTitle(name) {
  const recording = RECORDING.exec(name) ?? WHATSAPP.exec(name);
  if (recording) return recordingTitle(recording);
  const ofDisc = /^(.+)_t(\d\d)$/.exec(name); // MakeMKV numbers the titles of a disc from 0
  if (ofDisc) return cleanTitle(ofDisc[1] ?? "") + (Number(ofDisc[2]) ? ` · ${Number(ofDisc[2]) + 1}` : "");
  // A group at the start, and the numbers of checksums, databases and video sites.
  const marks =
    /^\[[^\]]*[a-z][^\]]*\](?=.*\w)|\[[\dA-F]{8}\]|[[{](imdb|tmdb|tvdb)[^\]}]*[\]}]|\[(?=.*\d)[\w-]{11}\]$/gi;
  const words = withSpaces(name.replace(marks, "").trim());
  const end = words.search(TECHNICAL);
  const text = end < 0 ? trimmed(words) : trimmed(words.slice(0, end)).replace(EDITION, "");
  // The number may follow the technical words, as in "Pippi 720p S01E02".
  const lateNumber = SERIES.episode.test(text) ? "" : (SERIES.episode.exec(words)?.[0] ?? "");
  const episode = SERIES.episode.exec(text + lateNumber);
  if (episode) return episodeTitle(text + lateNumber, episode);
  // In "Summer 2019 at the sea 4K", the words behind the year matter.
  const endsWithYear = /\d{4}[)\]]?$/.test(text);
  const hasDottedYear = /\.\d{4}(\.|$)/.test(name);
  const hasSeveralMarks = /[ -]/.test(words.slice(end + 1));
  const isRelease = end < 0 ? endsWithYear && hasDottedYear : endsWithYear || hasDottedYear || hasSeveralMarks;
  const title = (isRelease ? withYear(text) : text).replace(
    / S(\d\d)$/,
    (_, season) => ` · ${t("season", { number: Number(season) })}`,
  );
  const part = PART.exec(words);
  return (part && !PART.test(title) ? `${title} · ${t("part", { number: Number(part[1]) })}` : title) || name;
}

/** @param {string} path */
export const fileName = (path) => path.slice(path.lastIndexOf("/") + 1);

/** Returns the folder of a film or folder. Paths of folders end with a slash. @param {string} path */
export const folderOf = (path) => path.replace(/[^/]*\/?$/, "");

/** @param {string} path */
const nameOf = (path) => fileName(path.replace(/\/$/, ""));
/** @param {string} path */
const stemOf = (path) => (path.endsWith("/") ? nameOf(path) : nameOf(path).replace(/\.\w+$/, ""));
/** @param {string} path */
const wordsOf = (path) => stemOf(path).match(/[^\s._()[\]{}-]+/g) ?? [];

/** @param {Iterable<string>} paths @param {(path: string) => string} keyOf */
function grouped(paths, keyOf) {
  /** @type {Map<string, string[]>} */
  const groups = new Map();
  for (const path of paths) {
    const key = keyOf(path);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key)?.push(path);
  }
  return groups;
}

/** The films and folders in each folder. @type {Map<string, string[]>} */
let folders = new Map();
/** The titles in the folders that were looked at, by path. @type {Map<string, string>} */
const titles = new Map();
/** The films and folders that would have the same title, by the path of each. @type {Map<string, string[]>} */
const namesakes = new Map();
addEventListener("zyre-language", () => titles.clear());

/** Sets the films that titles must tell apart. @param {string[]} names */
export function setTitled(names) {
  const paths = new Set(names);
  for (const path of paths) if (folderOf(path)) paths.add(folderOf(path));
  folders = grouped(paths, folderOf);
  titles.clear();
  namesakes.clear();
}

/** Adds the words in which names with one title differ. If these do not suffice, the names stay as they are.
 * @param {string} title @param {string[]} paths */
function toldApart(title, paths) {
  /** @type {string[][]} */
  const words = paths.map(wordsOf);
  const common = words.reduce((left, own) => left.filter((word) => own.includes(word)));
  const rests = words.map((own) => own.filter((word) => !common.includes(word)).join(" "));
  if (new Set(rests).size < paths.length) return paths.map(nameOf);
  return rests.map((rest) => (rest ? `${title} · ${rest}` : title));
}

/** @param {string} path */
function ownTitle(path) {
  const season = path.endsWith("/") && SERIES.inSeason.exec(path);
  return season && season[1].length < 3 ? t("season", { number: Number(season[1]) }) : cleanTitle(stemOf(path));
}

/** Returns the title of a film or folder within its folder. @param {string} path */
export function titleOf(path) {
  if (!titles.has(path)) {
    const alike = folders.get(folderOf(path))?.filter((other) => other.endsWith("/") === path.endsWith("/")) ?? [];
    for (const [title, paths] of grouped(new Set([...alike, path]), ownTitle)) {
      for (const [index, own] of toldApart(title, paths).entries()) titles.set(paths[index], own);
      for (const one of paths) namesakes.set(one, paths);
    }
  }
  return titles.get(path) ?? path;
}

/** Returns the paths from which a film and its folders are told apart. @param {string} path @returns {string[]} */
export function namesakesOf(path) {
  if (!path) return [];
  titleOf(path);
  return [...(namesakes.get(path) ?? []).filter((other) => other !== path), ...namesakesOf(folderOf(path))];
}

/** @param {string} path */
export const isEpisode = (path) => SERIES.episode.test(stemOf(path));
/** @param {string} folder */
export const isSeason = (folder) => SERIES.inSeason.test(folder);
/** @param {string} path */
export const isOfSeries = (path) => Object.values(SERIES).some((pattern) => pattern.test(path));
/** @param {string} path */
export const hasYear = (path) => YEAR.test(titleOf(path));

/** @param {string} title */
const lettersOf = (title) =>
  title
    .replace(YEAR, "")
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]/gu, "");

/** Returns a text such as "heat (1995)", which is the same for all versions and parts of a film. @param {string} path */
export function plainTitle(path) {
  const name = stemOf(path).replace(new RegExp(`[ ._-]+${PART.source}`, "i"), "");
  const title = cleanTitle(name).replace(VERSION, "");
  return lettersOf(title) + (YEAR.exec(title)?.[0] ?? "");
}

/** Returns a title with its folders below `top`, such as "Otter · S1 E1". @param {string} path */
export function titleWithFolders(path, top = "") {
  let title = titleOf(path);
  for (let folder = folderOf(path); folder.length > top.length; folder = folderOf(folder)) {
    const outer = titleOf(folder);
    const isSaid = `${title} `.startsWith(`${outer} `) || (isEpisode(path) && isSeason(folder));
    const [first, ...rest] = title.split(DOT);
    const isRepeated = lettersOf(first) === lettersOf(outer) && !YEAR.test(first); // as in "Heat (1995)/heat.mkv"
    if (!isSaid) title = [outer, ...(isRepeated ? rest : [title])].join(DOT);
  }
  return title;
}

/** Leaves out the name of a series if the heading has it. @param {string} title @param {string} heading */
export function titleBelow(title, heading) {
  const [first, ...rest] = title.split(DOT);
  return rest.length && heading.split(DOT).map(lettersOf).includes(lettersOf(first)) ? rest.join(DOT) : title;
}

/** Keeps a user's text from changing the order of the words around it. @param {string} text */
export const isolated = (text) =>
  text && (format.isRightToLeft || RIGHT_TO_LEFT.test(text)) ? `\u2068${text}\u2069` : text;

/** Beside Arabic digits, a dot would be read as a zero. */
const separator = () => (format.isRightToLeft ? " – " : DOT);

/** Returns a title for a sentence. A first mark gives it the direction of the page. @param {string} title */
export function titleText(title) {
  const text = title.split(DOT).map(isolated).join(separator());
  return text === title ? text : (format.isRightToLeft ? "\u200f" : "\u200e") + text;
}

/** Shows a title with each of its parts in a `<bdi>`. @param {HTMLElement} element @param {string} title */
export function writeTitle(element, title) {
  const parts = title.split(DOT);
  if (element.textContent === parts.join(separator())) return;
  const nodes = parts.flatMap((part) => [make("span", {}, separator()), make("bdi", {}, part)]);
  element.replaceChildren(...nodes.slice(1));
}
