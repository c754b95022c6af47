// JSON in which each integer keeps its digits. An integer beyond 2**53 is a BigInt in the page. A Number of that size is
// written with a fraction, so that it is a float for Python, and a Number again for other pages.
//
// Safari 15.4 doesn't give a reviver the digits of a number, so such integers pass through JSON as marked strings.

const LARGEST_EXACT = 2n ** 53n;
const MAY_HAVE_LARGE = /(?:^|[^\d."])(?:\d{17}|9\d{15})/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const MARK = `BigInt ${Math.random()} `;

/** @param {bigint} integer */
export const fitsNumber = (integer) => -LARGEST_EXACT <= integer && integer <= LARGEST_EXACT;

/** @param {string} token */
const isLarge = (token) => /^-?\d{16,}$/.test(token) && !fitsNumber(BigInt(token));

/**
 * @param {string} text
 * @returns {any}
 */
export function parseJson(text) {
  const rounded = JSON.parse(text); // throws first, so that the search below sees only valid JSON
  if (!MAY_HAVE_LARGE.test(text)) return rounded;
  const marked = text.replace(STRING_OR_NUMBER, (token) => (isLarge(token) ? `"${MARK}${token}"` : token));
  if (marked.length === text.length) return rounded;
  return JSON.parse(marked, (_, value) =>
    typeof value === "string" && value.startsWith(MARK) ? BigInt(value.slice(MARK.length)) : value,
  );
}

/**
 * @param {unknown} value
 * @param {(key: string, value: unknown) => unknown} [replacer]
 * @returns {string}
 */
export function toJson(value, replacer) {
  let text;
  try {
    text = JSON.stringify(value, replacer);
    if (!MAY_HAVE_LARGE.test(text)) return text;
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    text = JSON.stringify(value, (key, part) => {
      if (typeof part === "bigint") return MARK + part;
      return replacer ? replacer(key, part) : part;
    });
  }
  return text.replace(STRING_OR_NUMBER, (token) => {
    if (token.startsWith(MARK, 1)) return token.slice(1 + MARK.length, -1);
    return isLarge(token) ? `${token}.0` : token;
  });
}
