// Texts, numbers and dates in the language of the guest: see docs/reference/languages.md.
import { knownOptions } from "./zyre-arguments.js";

/** @typedef {Record<string, unknown>} Values */
/** @typedef {Record<string, string>} Texts */
/** @typedef {{language: string, languages: string[], texts: Texts, english: Texts}} Catalogue */

const RIGHT_TO_LEFT = /^(Adlm|Arab|Hebr|Nkoo|Rohg|Syrc|Thaa)$/; // scripts
const PATIENCE = 15_000; // ms for a catalogue in a crowded Wi-Fi; then the page goes on in its present language
const BYTE_UNITS = ["kilobyte", "megabyte", "gigabyte", "terabyte"];
/** @type {[Intl.RelativeTimeFormatUnit, number][]} each with its seconds */
const TIME_UNITS = [
  ["year", 365 * 86_400],
  ["month", 30 * 86_400],
  ["day", 86_400],
  ["hour", 3600],
  ["minute", 60],
];
export const PLACEHOLDER = /\{\{(\w+)\}\}/g;

const given = /** @type {{zyreLanguage?: Catalogue}} */ (globalThis).zyreLanguage;
/** Whether the page has loaded zyre-language.js. In other pages, only the texts of zyre are translated. */
export const isPageTranslated = Boolean(given);
/** @type {Catalogue} */
let present = given ?? { language: "en", languages: [], texts: {}, english: {} };
/** @type {Promise<unknown> | undefined} */
let loading;
/** Objects of Intl, which are slow to make. @type {Map<string, unknown>} */
const formatters = new Map();

export const catalogue = () => present;

/** Returns today's code of a language, with its written or likely script: "iw" is "he", and "zh-TW" has "Hant".
 * @param {string} tag @returns {{language: string, script?: string, region?: string}} */
export function partsOf(tag) {
  try {
    const written = new Intl.Locale(tag);
    const { language, script } = written.maximize();
    return { language: language === "no" ? "nb" : language, script, region: written.region };
  } catch {
    return { language: tag.split("-")[0] ?? "" }; // a browser may pass on a name of its system, such as en-US@posix
  }
}

/** Whether two tags name one language in one script. @param {string} tag @param {string} other */
export function isWrittenAlike(tag, other) {
  const [one, two] = [partsOf(tag), partsOf(other)];
  return one.language === two.language && one.script === two.script;
}

const isRightToLeft = () => RIGHT_TO_LEFT.test(partsOf(present.language).script ?? "");

/** Returns the language that the guest has chosen with the switch, if any. */
export function chosenLanguage() {
  try {
    return /(?:^|; )zyre-language=([\w-]+)/.exec(document.cookie)?.[1];
  } catch {
    return undefined; // a sandboxed frame
  }
}

/** Without a language, the address has only the shared texts. @param {string | URL} site @param {string} language */
export function catalogueUrl(site, language) {
  const url = new URL(`zyre-language.js?zyre-library&json&${language ? `language=${language}` : "shared"}`, site);
  url.username = url.password = ""; // the browser remembers them, and `fetch` refuses them
  return url.href;
}

/** @param {string} url @param {RequestCache} cache @returns {Promise<Catalogue>} */
async function fetchCatalogue(url, cache = "no-cache") {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), PATIENCE);
  const loaded = await (await fetch(url, { cache, signal: controller.signal })).json();
  if (!loaded.texts || !loaded.english) throw new Error(`${url} is no catalogue`);
  return loaded;
}

/** Replaces the catalogue, or throws. @param {string | URL} site @param {RequestCache} [cache] */
export async function loadLanguage(site, language = "", cache) {
  present = await fetchCatalogue(catalogueUrl(site, language), cache);
  formatters.clear();
}

/** Adds the texts of another page, or throws. @param {string | URL} site */
export async function borrowTexts(site) {
  const { language, texts, english } = await fetchCatalogue(catalogueUrl(site, present.language));
  if (partsOf(language).language !== partsOf(present.language).language) return;
  present = { ...present, texts: { ...texts, ...present.texts }, english: { ...english, ...present.english } };
}

/** Whether the English texts in the code of the shared files suffice for this guest. */
export const readsEnglish = () => !globalThis.document || /^en\b/.test(chosenLanguage() ?? navigator.language);

/** Loads the shared texts for a page without zyre-language.js. Never fails. @param {string | URL} site */
export async function needTexts(site) {
  if (present.languages.length || !globalThis.document) return;
  loading ??= loadLanguage(site).catch(() => {
    loading = undefined;
  });
  await loading;
}

/** Returns the language with the browser's region, such as de-CH, unless the catalogue is for one country. */
function locale() {
  const isForCountry = partsOf(present.language).region?.length === 2; // es-419 is for a continent
  const own = globalThis.navigator?.languages?.find((tag) => isWrittenAlike(tag, present.language));
  try {
    return Intl.getCanonicalLocales(isForCountry ? [] : own)[0] ?? present.language;
  } catch {
    return present.language;
  }
}

/** Returns the names of the options that this browser reads.
 * @param {new (locale: string, options: any) => unknown} Kind */
function optionsOf(Kind) {
  const names = new Set();
  new Kind("en", new Proxy({}, { get: (_, name) => void names.add(name) }));
  return [...names];
}

/**
 * @template Formatter, Options
 * @param {new (locale: string, options?: Options) => Formatter} Kind
 * @param {Options} [options]
 * @param {string} [place] the function that has got the options from a page
 */
function intl(Kind, options, place) {
  const key = Kind.name + JSON.stringify(options);
  if (!formatters.has(key)) {
    if (place) knownOptions(place, /** @type {object} */ (options), optionsOf(Kind));
    formatters.set(key, new Kind(locale(), options));
  }
  return /** @type {Formatter} */ (formatters.get(key));
}

/** @param {number} value @param {Intl.NumberFormatOptions} [options] */
const number = (value, options) => intl(Intl.NumberFormat, options, "format.number").format(value);

export const format = {
  get language() {
    return present.language;
  },
  get locale() {
    return locale();
  },
  get isRightToLeft() {
    return isRightToLeft();
  },
  number,
  /** @param {number} part */
  percent: (part) => number(part, { style: "percent" }),
  /** @param {number} value @param {string} unit @param {"long" | "short" | "narrow"} unitDisplay */
  unit: (value, unit, unitDisplay = "long") => number(value, { style: "unit", unit, unitDisplay }),
  /** @param {number} bytes */
  bytes(bytes) {
    const power = Math.min(BYTE_UNITS.length, Math.max(1, Math.floor(Math.log10(bytes || 1) / 3)));
    return number(bytes / 1000 ** power, { style: "unit", unit: BYTE_UNITS[power - 1], maximumFractionDigits: 1 });
  },
  /** @param {number | string | Date} time @param {Intl.DateTimeFormatOptions} options */
  date(time, options = { dateStyle: "medium", timeStyle: "short" }) {
    const date = new Date(time);
    return Number.isNaN(date.getTime()) ? "" : intl(Intl.DateTimeFormat, options, "format.date").format(date);
  },
  /** @param {number | string | Date} time */
  ago(time) {
    const seconds = (new Date(time).getTime() - Date.now()) / 1000;
    if (Number.isNaN(seconds)) return "";
    const fitting = TIME_UNITS.find(([, length]) => Math.abs(seconds) >= length);
    // Only "now" is a word: 30 hours ago need not be "yesterday".
    if (!fitting) return intl(Intl.RelativeTimeFormat, /** @type {const} */ ({ numeric: "auto" })).format(0, "second");
    return intl(Intl.RelativeTimeFormat).format(Math.trunc(seconds / fitting[1]), fitting[0]);
  },
  /** @param {string[]} items */
  list: (items) => intl(Intl.ListFormat).format(items.map(isolated)),
};

/** Keeps a name in another script from changing the order of the words around it. @param {string} text */
function isolated(text) {
  return text && isRightToLeft() ? `\u2068${text}\u2069` : text;
}

/** Returns a text with its placeholders, if the present language has it. @param {string} key @param {Values} values */
export function translation(key, { count }) {
  const { texts } = present;
  const form = typeof count === "number" ? intl(Intl.PluralRules).select(count) : "other";
  return /** @type {string | undefined} */ (texts[`${key}_${form}`] ?? texts[`${key}_other`] ?? texts[key]);
}

/** Returns a text in the guest's language, or else in English, or else `otherwise`.
 * @param {string} key @param {Values} values */
export function t(key, values = {}, otherwise = key) {
  const { english } = present;
  const text = translation(key, values) ?? english[`${key}_${values.count === 1 ? "one" : "other"}`] ?? english[key];
  if (text === undefined) return otherwise;
  return text.replace(PLACEHOLDER, (_, name) => {
    const value = values[name] ?? "";
    return typeof value === "number" ? number(value) : isolated(`${value}`);
  });
}
