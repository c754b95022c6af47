// The answers that guests type: words for a cloud, and open answers. Words are counted without regard to case, as
// questions.py does for the saved result.
import { each, make, t, translated } from "./page.js";
import { actsOn, isStage, steady, write } from "./zyre-kit.js";

/** @typedef {import("./cloud.js").Word & { isGone?: boolean }} Word */
/** @typedef {{ counts: Map<string, number>, own: string[], hidden: string[], mayAnswer: boolean }} View */

const MAX_WORDS = 3;
const MAX_WORD_CHARS = 30;
const MAX_SHOWN = 60;
/** Also the commas of Chinese, Japanese and Arabic keyboards. */
const COMMAS = /[,;，；、､،؛]/;
const COLORS = 5;
/** Pixels by which an answer may move and still take the tap that hides it. */
const MAX_DRIFT = 24;

/**
 * Returns a word without its case. Full-width letters and half-width kana become the usual ones.
 * @param {string} word
 */
const fold = (word) =>
  word
    .normalize("NFKC")
    .toLowerCase()
    .replace(/i\u0307/g, "i")
    .replace(/ß/g, "ss")
    .replace(/ς/g, "σ");

/** @param {string} word */
const foldAsTurkish = (word) => fold(word.replace(/I/g, "ı"));

/**
 * Returns the function that gives all spellings of a word the same key. In Turkish, I is the capital of the dotless ı,
 * which is another letter than i. So I counts as ı if somebody has written the same word with ı.
 * @param {string[]} words
 * @returns {(word: string) => string}
 */
function keysAmong(words) {
  const turkish = new Set(words.filter((word) => word.includes("ı")).map(foldAsTurkish));
  return (word) => (turkish.has(foldAsTurkish(word)) ? foldAsTurkish(word) : fold(word));
}

/**
 * Returns one entry for all texts with the same key, in the most frequent spelling. The most frequent entry is first.
 * @param {Map<string, number>} counts
 * @param {(text: string) => string} keyOf
 */
function mergeSpellings(counts, keyOf) {
  /** @type {Map<string, Word>} */
  const merged = new Map();
  for (const [text, number] of [...counts].sort(([a, one], [b, other]) => other - one || (a < b ? -1 : 1))) {
    const word = merged.get(keyOf(text)) ?? { id: keyOf(text), text, number: 0 };
    word.number += number;
    merged.set(word.id, word);
  }
  return [...merged.values()].sort((one, other) => other.number - one.number || (one.id < other.id ? -1 : 1));
}

/** Returns a guest's words after it has typed more. @param {string[]} own @param {string} text */
function withWords(own, text) {
  const typed = text.split(COMMAS).map((word) => [...word.trim()].slice(0, MAX_WORD_CHARS).join(""));
  const words = [...own, ...typed.filter(Boolean)];
  const keyOf = keysAmong(words);
  return [...new Map(words.map((word) => [keyOf(word), word])).values()].slice(-MAX_WORDS);
}

/** A word has the same colour on all screens. @param {string} id */
const colorOf = (id) => [...id].reduce((sum, letter) => sum + letter.charCodeAt(0), 0) % COLORS;

/**
 * Returns the element with the form and the answers, and the function that draws it: see zyre-question.js.
 * @param {import("./slide.js").Question} question
 * @param {(choose: (own: string[]) => string | string[]) => void} answer
 * @param {(text: string) => void} [hide] is given on the speaker's pages
 * @returns {[HTMLElement, (view: View) => void, () => string]} the last function gives the hint below the form
 */
export function showTexts({ kind }, answer, hide) {
  const isWords = kind === "words";
  const input = make("input", { dir: "auto", maxLength: isWords ? 90 : 280, required: true, autocomplete: "off" });
  const send = translated(make("button", { className: "main" }), "question-send");
  const form = make("form", { className: "row zyre-control" }, input, send);
  const list = translated(make("ul", { className: `answers ${kind}` }), "question-list", {}, "aria-label");
  for (const name of ["aria-label", "placeholder"]) {
    translated(input, isWords ? "question-word" : "question-answer", {}, name);
  }
  form.onsubmit = (event) => {
    event.preventDefault();
    const text = input.value.trim().normalize().replace(/\s+/g, " ");
    if (text) answer((own) => (isWords ? withWords(own, text) : text));
    input.value = "";
  };
  // On the speaker's phone, the words are rows that stand still under a finger.
  const isForHiding = hide && !isStage();
  const arrange = isForHiding ? steady(() => {}) : (/** @type {Word[]} */ words) => words;
  /** @type {((words: Word[]) => void) | undefined} */
  let arrangeCloud;
  if (isWords && !isForHiding) {
    const use = (/** @type {typeof import("./cloud.js")} */ { makeCloud }) => (arrangeCloud = makeCloud(list));
    import("./cloud.js").then(use, () => {}); // if the computer is away, the words stay in rows
  }

  /** @param {Word} word */
  function create({ id }) {
    const item = make("li", { dir: "auto", "data-color": colorOf(id) });
    const onclick = () => hide?.(item.textContent ?? "");
    if (hide) item.append(translated(make("button", { onclick }), "question-hide", {}, "title"));
    return item;
  }

  /** @param {View} view */
  function draw({ counts, own, hidden, mayAnswer }) {
    form.hidden = !mayAnswer;
    const keyOf = isWords ? keysAmong([...counts.keys(), ...hidden]) : String;
    const [hiddenKeys, ownKeys] = [hidden, own].map((texts) => texts.map((text) => keyOf(text)));
    const allowed = mergeSpellings(counts, keyOf).filter(({ id }) => !hiddenKeys.includes(id));
    const best = allowed.slice(0, MAX_SHOWN);
    if (!arrangeCloud) best.sort((one, other) => (one.id < other.id ? -1 : 1)); // a new count then moves nothing
    each(list, arrange(best), create, (item, /** @type {Word} */ { id, text, number, isGone }) => {
      write(item.firstElementChild ?? item, text);
      item.classList.toggle("gone", Boolean(isGone));
      item.classList.toggle("own", ownKeys.includes(id));
      if (isWords) item.dataset.votes = t("question-votes", { count: number });
    });
    arrangeCloud?.(best);
    for (const button of list.querySelectorAll("button")) {
      const { offsetLeft, offsetTop } = /** @type {HTMLElement} */ (button.parentElement);
      actsOn(
        button,
        [offsetLeft, offsetTop].map((place) => Math.round(place / MAX_DRIFT)),
      );
    }
  }

  const hint = () => (isWords ? t("question-send-words", { most: MAX_WORDS }) : t("question-anonymous"));
  return [make("div", {}, form, list), draw, hint];
}
