// A wrong argument of a page's author is reported. Nothing is thrown, because the rest of the page may still work.

/** @type {Set<string>} */
const reported = new Set();

/**
 * Warns once on the console, and in the terminal if the page has zyre-develop.js.
 * @param {string} place the function that the page has called
 * @param {string} problem
 */
export function reportArgument(place, problem) {
  const message = `${place}(): ${problem}`;
  if (reported.has(message)) return;
  reported.add(message);
  console.warn(message);
  const { zyreReport } = /** @type {{zyreReport?: (error: Error) => void}} */ (globalThis);
  zyreReport?.(Object.assign(new Error(message), { name: "Warning" }));
}

/**
 * Reports a word that is not among the `valid` ones.
 * @param {string} place
 * @param {string} kind such as "event"
 * @param {unknown} word
 * @param {readonly unknown[]} valid
 */
export function checkWord(place, kind, word, valid) {
  if (!valid.includes(word)) reportArgument(place, `unknown ${kind} "${String(word)}". Use: ${valid.join(", ")}.`);
}

/**
 * Returns the options with `valid` names, and reports the others.
 * @template {object} Options
 * @param {string} place
 * @param {Options | undefined} options
 * @param {readonly string[]} valid
 * @returns {Partial<Options>}
 */
export function knownOptions(place, options, valid) {
  const isObject = typeof options === "object" && !Array.isArray(options);
  if (!isObject && options !== undefined) reportArgument(place, `give the options as { ${valid.join(", ")} }.`);
  const given = Object(isObject ? options : undefined);
  for (const name of Object.keys(given)) checkWord(place, "option", name, valid);
  const known = valid.filter((name) => name in given).map((name) => [name, given[name]]);
  return Object.fromEntries(known);
}

/** The options of `join`, which `enter` also takes. */
export const JOIN_OPTIONS =
  "name headers url key single crowd waits keepMessages signal listening onProblem WebSocket".split(" ");
