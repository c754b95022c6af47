// Runs before a page: finds texts that are English or cut off. See __init__.py.

const LABELS = ["aria-label", "placeholder", "title", "alt"];
/** Units that Intl writes in Latin letters in Greek, too. */
const UNITS = /\b([kMGT]B|bytes?)\b/g;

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

globalThis.flawsOfLanguage = (ownTexts, isEnglish = (text) => /[a-z]{2}/i.test(text)) => {
  const flaws = new Set();
  const rest = (text) => ownTexts.reduce((left, own) => left.replaceAll(own, " "), text ?? "").replace(UNITS, "");
  const check = (text) => {
    if (isEnglish(rest(text))) flaws.add(`forgotten: ${text.trim()}`);
  };
  check(document.title);
  for (const element of document.body.querySelectorAll("*")) {
    const isShown = (element.closest("select") ?? element).checkVisibility({ visibilityProperty: true });
    if (!isShown || element.closest("code, [translate=no]")) continue;
    for (const name of LABELS) check(element.getAttribute(name));
    for (const part of ["::before", "::after"]) check(/^"(.*?)"/.exec(getComputedStyle(element, part).content)?.[1]);
    for (const node of [...element.childNodes].filter((child) => child instanceof Text)) {
      check(node.data);
      const isTranslated = /\p{L}{2}/u.test(rest(node.data));
      if (isTranslated && isCutOff(node)) flaws.add(`cut off: ${node.data.trim()}`);
    }
  }
  return [...flaws];
};
