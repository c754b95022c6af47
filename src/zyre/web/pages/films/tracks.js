// Names and chooses sound tracks and subtitles. A choice is remembered for its film, and as a language for others.
import { format, remembered, t } from "./page.js";
import { fact } from "./progress.js";
import { isolated } from "./titles.js";
import { isWrittenAlike, partsOf } from "./zyre-kit.js";
import { isWebKit, needsConversion } from "./zyre-safari.js";

/** @typedef {import("./computer.js").Film} Film */
/** @typedef {{language?: string, title?: string, isDefault?: boolean, isForced?: boolean}} Track */
/** @typedef {Track & {label: string, number?: number, text?: string, problem?: string}} Subtitles */
/**
 * The answer to the call "about". With a film that an earlier version has stored, it lacks the optional fields.
 * @typedef {object} About
 * @property {boolean} isPlayable
 * @property {boolean} [isWithheld] the file has a GPS position that cannot be removed, so only conversions are sent
 * @property {boolean} isConvertible
 * @property {boolean} hasFfmpeg
 * @property {(string | Subtitles)[]} [subtitles] only with such a stored film, in place of `subtitleTracks`
 * @property {Subtitles[]} [subtitleTracks]
 * @property {Track[]} [sounds]
 * @property {number} [defaultSound]
 * @property {string} [video] the codec
 * @property {string} [fingerprint]
 */

export const OFF = "-";
/** Codecs that only some browsers have. @type {Record<string, string>} */
const OPTIONAL_CODECS = { hevc: "hvc1.1.6.L93.B0", av1: "av01.0.04M.08", vp9: "vp09.00.10.08" };

/** @param {About} about @returns {Subtitles[]} */
export function subtitlesOf(about) {
  about.subtitleTracks ??= (about.subtitles ?? [])
    .map((one) => (typeof one === "string" ? { label: one } : one))
    .map((one) => ({ ...one, [/^[a-z]{2}$/.test(one.label) ? "language" : "title"]: one.label }));
  return about.subtitleTracks;
}

/** Whether this browser has a decoder for a film's pictures, as far as browsers differ. @param {About} about */
export function decodes({ video = "" }) {
  const codec = OPTIONAL_CODECS[video];
  return !codec || Boolean(document.createElement("video").canPlayType(`video/mp4; codecs="${codec}"`));
}

/** Whether a file itself gives the wanted tracks. Browsers play its first sound track. WebKit also reads its subtitles,
 * and can freeze at a jump while they are switched off.
 * @param {About} about @param {number} sound */
export const hasFittingTracks = (about, sound) =>
  sound === 0 && !(isWebKit() && subtitlesOf(about).some(({ number }) => number !== undefined));

/** Whether the computer must convert a film.
 * @param {About} about @param {number} sound */
export const mustConvert = (about, sound) =>
  about.isConvertible && (!hasFittingTracks(about, sound) || needsConversion(about));

/** @param {string} code */
function languageName(code) {
  try {
    return new Intl.DisplayNames(format.locale, { type: "language" }).of(code) ?? code;
  } catch {
    return code;
  }
}

/** Returns a different name for each track. @param {Track[]} tracks @param {string} unnamed */
export function namesOf(tracks, unnamed) {
  const names = tracks.map(({ language = "", title = "", isForced }) => {
    const name = languageName(language);
    const forced = isForced && !/forced/i.test(title) ? t("forced") : "";
    return [title.includes(name) ? "" : name, isolated(title), forced].filter(Boolean).join(", ") || unnamed;
  });
  return names.map((name, index) => {
    const earlier = names.slice(0, index).filter((other) => other === name).length;
    return earlier ? `${name} ${earlier + 1}` : name;
  });
}

/** @param {Track} track @param {string} other */
const speaks = ({ language = "" }, other = "") =>
  Boolean(language) && partsOf(language).language === partsOf(other).language;

/** Returns the criteria that choose among the forms of one language: first the script, and then the region.
 * @param {string} wish @returns {((track: Track) => unknown)[]} */
function closestTo(wish = "") {
  const { region } = partsOf(wish);
  const regions = [region, ...(region && region !== "ES" ? ["419"] : []), undefined]; // 419 is Latin America
  /** @param {string | undefined} one @returns {(track: Track) => unknown} */
  const isFor = (one) => (track) => speaks(track, wish) && partsOf(track.language ?? "").region === one;
  return [({ language }) => language && isWrittenAlike(language, wish), ...regions.map(isFor)];
}

/** The text by which a track is recognized in the next episode. @param {Track} track */
const signature = ({ language = "", title = "", isForced }) => [language, isForced ? "forced" : "", title].join("|");

/** Returns the criteria for tracks that are like the last chosen one.
 * @param {string} chosen its signature @returns {((track: Track) => unknown)[]} */
function likeChosen(chosen) {
  const [language, forced] = chosen.split("|");
  return [
    (track) => (track.language || track.title) && signature(track) === chosen,
    (track) => speaks(track, language) && Boolean(track.isForced) === Boolean(forced),
    (track) => speaks(track, language),
    ...closestTo(language),
  ];
}

/** Returns the track that meets the earliest criteria.
 * @template T @param {T[]} tracks @param {((track: T) => unknown)[]} criteria @returns {T | undefined} */
function best(tracks, criteria) {
  return criteria.reduce((left, meets) => (left.some(meets) ? left.filter(meets) : left), tracks)[0];
}

/** Returns the number of the sound track to play.
 * @param {Film} film @param {About} about @param {number} [keptSound] that of the copy on this device */
export function chooseSound(film, { sounds = [], defaultSound = 0 }, keptSound) {
  const own = Number.parseInt(fact(film, "sound"), 10);
  if (sounds[own]) return own;
  const sound = best(sounds, [...likeChosen(remembered("zyre-sound")), (track) => track === sounds[defaultSound]]);
  return keptSound ?? (sound ? sounds.indexOf(sound) : 0);
}

/** @param {Film} film @param {About} about @param {number} sound */
export function rememberSound(film, { sounds = [] }, sound) {
  fact(film, "sound", String(sound));
  remembered("zyre-sound", signature(sounds[sound] ?? {}));
}

/** Returns the subtitles to show, if any. @param {Film} film @param {About} about @param {number} sound */
export function chooseSubtitles(film, about, sound) {
  const own = fact(film, "subtitles");
  const last = remembered("zyre-subtitles");
  if ((own || last) === OFF) return undefined;
  const spoken = about.sounds?.[sound]?.language;
  const understands = speaks({ language: spoken }, navigator.language);
  const readable = subtitlesOf(about).filter(({ problem }) => !problem);
  return best(readable, [
    ({ label }) => label === own,
    ({ label, number }) => label === last && number === undefined,
    ...likeChosen(remembered("zyre-subtitles-language")),
    ({ isDefault }) => isDefault,
    (track) => understands && track.isForced && speaks(track, spoken),
    ...navigator.languages.map((language) => (/** @type {Track} */ track) => speaks(track, language)),
    ({ isForced }) => !isForced,
    ...navigator.languages.flatMap(closestTo),
  ]);
}

/** @param {Film} film @param {Subtitles | undefined} track */
export function rememberSubtitles(film, track) {
  fact(film, "subtitles", track?.label ?? OFF);
  remembered("zyre-subtitles", track?.label ?? OFF);
  if (track) remembered("zyre-subtitles-language", signature(track));
}
