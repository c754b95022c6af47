// Runs before a page: turns its English catalogue into a made-up language, and finds flaws. See __init__.py.

const ACCENTED = "áƀçðéƒĝĥíĵķļɱñóþǫŕšţúṽŵẋýž";
const LABELS = ["aria-label", "placeholder", "title", "alt"];
/** Units that Intl writes in Latin letters in Greek, too. */
const UNITS = /\b([kMGT]B|bytes?)\b/g;

function madeUp(text) {
  const word = (letters) => {
    const longer = letters + letters.slice(0, Math.round(letters.length / 3));
    return [...longer.toLowerCase()].map((letter) => ACCENTED[letter.charCodeAt(0) - 97]).join("");
  };
  return text.replace(/\{\{\w+\}\}|[a-z]+/gi, (part) => (part.startsWith("{") ? part : word(part)));
}

let catalogue;
Object.defineProperty(globalThis, "zyreLanguage", {
  get: () => catalogue,
  set(given) {
    const texts = Object.fromEntries(Object.entries(given.english).map(([key, text]) => [key, madeUp(text)]));
    catalogue = { ...given, language: "el", texts };
  },
});

function isCutOff(node) {
  if (node.parentElement.closest(".unseen, .zyre-caveats summary, select, textarea")) return false;
  const range = document.createRange();
  range.selectNode(node);
  const text = range.getBoundingClientRect();
  const slack = Number.parseFloat(getComputedStyle(node.parentElement).fontSize) / 2; // a font may exceed its line
  for (let parent = node.parentElement; parent !== document.body; parent = parent.parentElement) {
    const { overflowX, overflowY, position } = getComputedStyle(parent);
    if (/auto|scroll/.test(overflowX + overflowY)) return false;
    const box = parent.getBoundingClientRect();
    const isOutside = text.left < box.left - 1 || text.right > box.right + 1 || text.bottom > box.bottom + slack;
    if (isOutside && (overflowX !== "visible" || parent.matches("button"))) return true;
    if (position === "fixed") break;
  }
  return text.left < -1 || text.right > document.documentElement.clientWidth + 1;
}

globalThis.flawsOfLanguage = (ownTexts) => {
  const flaws = new Set();
  const check = (text) => {
    const rest = ownTexts.reduce((left, own) => left.replaceAll(own, " "), text ?? "");
    if (/[a-z]{2}/i.test(rest.replace(UNITS, ""))) flaws.add(`forgotten: ${text.trim()}`);
  };
  check(document.title);
  for (const element of document.body.querySelectorAll("*")) {
    const isShown = (element.closest("select") ?? element).checkVisibility({ visibilityProperty: true });
    if (!isShown || element.closest("code, [translate=no]")) continue;
    for (const name of LABELS) check(element.getAttribute(name));
    for (const part of ["::before", "::after"]) check(/^"(.*?)"/.exec(getComputedStyle(element, part).content)?.[1]);
    for (const node of [...element.childNodes].filter((child) => child instanceof Text)) {
      check(node.data);
      const isTranslated = [...ACCENTED].some((letter) => node.data.includes(letter));
      if (isTranslated && isCutOff(node)) flaws.add(`cut off: ${node.data.trim()}`);
    }
  }
  return [...flaws];
};
