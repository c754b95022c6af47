// Translates the elements that name their texts with `data-t`, at the start and after a change of the language.
import { format, isPageTranslated, t } from "./zyre-texts.js";

const ATTRIBUTE = "data-t-";

/** @type {WeakMap<Element, import("./zyre-texts.js").Values>} */
const valuesOf = new WeakMap();
/** The texts that this module has written, by their mark. @type {WeakMap<Element, Record<string, string>>} */
const written = new WeakMap();

/** @param {Element} element */
const ownText = ({ childNodes }) => [...childNodes].find((node) => node instanceof Text && node.data.trim());

/** @param {Element} element @param {Attr} mark */
function translateMark(element, { name, value: key }) {
  const attribute = name.slice(ATTRIBUTE.length);
  const node = attribute ? element.getAttributeNode(attribute) : ownText(element);
  const before = node?.nodeValue ?? "";
  const last = written.get(element) ?? {};
  if (name in last && last[name] !== before) return; // a script has put another text there, perhaps that of a user
  const text = before.replace(before.trim(), (english) => t(key, valuesOf.get(element), english));
  written.set(element, { ...last, [name]: text });
  if (attribute) element.setAttribute(attribute, text);
  else if (node) node.nodeValue = text;
  else element.prepend(text);
}

/** @param {Element} element */
function translateElement(element) {
  for (const mark of [...element.attributes]) {
    if (`${mark.name}-`.startsWith(ATTRIBUTE)) translateMark(element, mark);
  }
  if (element instanceof HTMLTemplateElement) element.content.querySelectorAll("*").forEach(translateElement);
}

/**
 * Gives an element a text that follows the language. Without a catalogue, the element keeps its present text.
 * @template {Element} Given
 * @param {Given} element
 * @param {string} key
 * @param {import("./zyre-texts.js").Values} values
 * @param {string} [attribute] gets the text in place of the content
 */
export function translated(element, key, values = {}, attribute) {
  const mark = attribute ? ATTRIBUTE + attribute : "data-t";
  element.setAttribute(mark, key);
  valuesOf.set(element, values);
  delete written.get(element)?.[mark];
  translateElement(element);
  return element;
}

const languageProperties = () => ({ lang: format.language, dir: format.isRightToLeft ? "rtl" : "ltr" });

/** Returns the properties for an element of zyre, in a page that keeps the language of its author. */
export const ownLanguage = () => (isPageTranslated ? {} : languageProperties());

export function translatePage() {
  Object.assign(document.documentElement, languageProperties());
  // Released programs look for a title tag without attributes, so it has its key by default.
  document.querySelector("head > title:not([data-t])")?.setAttribute("data-t", "title");
  document.querySelectorAll("*").forEach(translateElement);
}

const firstTitle = globalThis.document?.title;

/** Returns the title of the page in a form that no language changes, for the keys of stored items. */
export const lastingTitle = () => (isPageTranslated ? firstTitle : document.title);

if (isPageTranslated) translatePage();
