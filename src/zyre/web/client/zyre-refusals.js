// Gives refusals their codes, and says them in the language of the guest: see docs/reference/languages.md.
//
// A sentence without a code comes from a store, or from a place without room for a code. It is recognized by the
// English text in the catalogue. There, {{detail}} stands for words that help only a programmer or the host, and that
// translations leave out.
import { catalogue, PLACEHOLDER, t, translation } from "./zyre-texts.js";

/** @typedef {import("./zyre-texts.js").Values} Values */
/** @typedef {{key: string, names: string[], pattern: RegExp, rank: number}} Template */

const LONGEST = 2000; // characters; a longer text is not searched, because that could take long

/** A close frame has no room for a code, so the page protocol fixes the beginnings of these reasons. */
const CLOSE_REASONS = {
  "link-invalid": /^This link is not valid\./,
  "link-used": /^This link works once/,
  "link-expired": /^This link has expired/,
  "other-page": /^This link does not open this page/,
  "other-group": /^This link does not include the group/,
  "room-full": /^All \d+ places are taken\./,
  "other-tab": /^This page is open in another tab/,
  "too-many-tabs": /^This page is open in too many tabs/,
};

/** What a guest reads for the `why` of a RoomError, if its sentence is in no catalogue. Such a sentence names a mistake
 * in the page's script, or comes from a later version.
 * @type {Record<string, string>} */
const GENERAL_TEXTS = {
  rights: "said-zyre-no-right",
  size: "said-zyre-too-large",
  value: "said-zyre-wrong-value",
  disk: "said-zyre-host-disk",
  store: "said-zyre-no-store",
  barrier: "said-zyre-no-start",
};

/** Returns the code for the reason with which a gateway has refused a WebSocket. @param {string} reason */
export const codeOfClose = (reason) =>
  Object.entries(CLOSE_REASONS).find(([, start]) => start.test(reason))?.[0] ?? "not-admitted";

/** @param {string} code @param {string} message */
export const refusal = (code, message) => Object.assign(new Error(message), { code });

/** @type {WeakMap<object, Template[]>} */
const compiled = new WeakMap();

/** @param {[string, string]} entry @returns {Template} */
function compile([key, text]) {
  const parts = text.split(PLACEHOLDER);
  const names = parts.filter((_, index) => index % 2);
  const source = parts.map((part, index) => {
    if (index % 2) return { count: "(\\d[\\d,.]*)", detail: "(.+)" }[part] ?? "(.+?)";
    return part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  });
  const pattern = new RegExp(`^${source.join("")}${/[.?!…]$/.test(text) ? "(?=\\s|$)" : "$"}`);
  // A placeholder at the start could swallow a whole sentence, so such a text is tried last.
  const rank = text.replace(PLACEHOLDER, "").length + (parts[0] ? LONGEST : 0);
  return { key: key.replace(/_(one|other)$/, ""), names, pattern, rank };
}

function templates() {
  const { english } = catalogue();
  const known = compiled.get(english);
  if (known) return known;
  const entries = Object.entries(english).filter(([key]) => /^(refusal|said)-/.test(key));
  const sorted = entries.map(compile).sort((a, b) => b.rank - a.rank);
  compiled.set(english, sorted);
  return sorted;
}

/** Returns the text of the catalogue with which `sentences` begin. @param {string} sentences */
export function recognize(sentences) {
  for (const { key, names, pattern } of sentences.length > LONGEST ? [] : templates()) {
    const found = pattern.exec(sentences);
    if (!found) continue;
    /** @type {Values} */
    const values = Object.fromEntries(names.map((name, index) => [name, found[index + 1]]));
    values.count = Number(`${values.count ?? 1}`.replaceAll(",", ""));
    return { key, values, english: found[0] };
  }
  return undefined;
}

/** Returns the code and the values of a refusal: see http/refusals.py.
 * @param {Response} answer @param {string} sentence
 * @returns {{code?: string, values?: Values}} */
export function codeOf(answer, sentence) {
  const header = answer.headers.get("Zyre-Refusal");
  if (header) return JSON.parse(header);
  const found = recognize(sentence);
  return found?.key.startsWith("refusal-") ? { code: found.key.replace("refusal-", ""), values: found.values } : {};
}

/** @param {string} key @param {Values} values @returns {string} */
function filled(key, values) {
  const isNameless = key === "said-zyre-of-guest" && /^guest( \d+)?$/.test(`${values.name}`);
  return t(isNameless ? "said-zyre-of-other" : key, { ...values, cause: explain(values.cause) });
}

/** @param {string} sentences @returns {string} */
function translate(sentences) {
  if (!sentences || sentences.length > LONGEST) return sentences;
  const found = recognize(sentences);
  const first = found?.english ?? /^\s+|^.*?([.?!…](?=\s)|$)/m.exec(sentences)?.[0] ?? sentences;
  const isKnown = found && found.values.cause !== sentences && translation(found.key, found.values);
  const [, space, rest] = /^(\s*)(.*)/s.exec(sentences.slice(first.length)) ?? [];
  return (isKnown ? filled(found.key, found.values) : first) + space + translate(rest);
}

/** Returns an error, or sentences of the server, in the language of the guest. Unknown sentences stay as they are,
 * unless the error has a general text.
 * @param {unknown} problem @returns {string} */
export function explain(problem) {
  const { code, why, values = {}, message = problem ?? "" } = Object(problem);
  if (catalogue().language === "en") return `${message}`;
  const text = translation(`refusal-${code}`, values);
  const isComplete = text && [...text.matchAll(PLACEHOLDER)].every(([, name]) => name in values);
  if (isComplete) return filled(`refusal-${code}`, values);
  const general = recognize(`${message}`) ? undefined : GENERAL_TEXTS[why];
  return (general && translation(general, {})) || translate(`${message}`);
}
