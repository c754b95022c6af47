// Gives a new element its properties, attributes and children, for make() in page.js.
import { reportArgument } from "./zyre-arguments.js";

/** Their properties are booleans, and would take the attribute's "false" or "no" for true. */
const SWITCHED_BY_WORD = ["draggable", "spellcheck", "translate"];
/** These are set last, because they depend on the children, or on fields such as `max`. */
const CHOICES = ["value", "selectedIndex"];
/** Other unknown names are attributes, or a page's own data. These are meant to show something. */
const MISTAKEN = /^(text|html|classes|classname|textcontent|innertext|innerhtml)$/i;

/** @param {string} problem */
const report = (problem) => reportArgument("make", problem);

/** @param {any} value */
const isList = (value) => typeof value === "object" && Boolean(value?.[Symbol.iterator]);

/** Returns the text for ["a", "b"] or { a: true, b: false }. @param {any} value */
function classesOf(value) {
  const names = isList(value) ? [...value] : Object.keys(value).filter((name) => value[name]);
  return names.filter(Boolean).join(" ");
}

/** @param {any} style @param {string} name @param {any} value */
function putStyle(style, name, value) {
  if (name.includes("-")) style.setProperty(name, value);
  else style[name] = value;
}

/** A number is in pixels if the style needs a unit.
 * @param {HTMLElement} element @param {string} name @param {unknown} value */
function setStyle(element, name, value) {
  if (!value && value !== 0) return putStyle(element.style, name, "");
  const { style: trial } = document.createElement("p");
  for (const form of typeof value === "number" ? [value, `${value}px`] : [value]) {
    putStyle(trial, name, form);
    if (trial.length) return putStyle(element.style, name, form);
  }
  report(`this browser does not know the style "${name}: ${value}".`);
}

/** @param {any} element @param {string} name @param {unknown} value */
function setAttribute(element, name, value) {
  const attribute = name.replace(/^aria(?=[A-Z])/, "aria-"); // older browsers lack properties such as ariaLabel
  if (typeof value === "boolean" && !/^(aria|data)-/.test(attribute)) element.toggleAttribute(attribute, value);
  else element.setAttribute(attribute, value);
}

/** @param {any} element @param {string} name @param {any} value */
function setField(element, name, value) {
  const isKnown = name in element;
  const isText = typeof value === "string";
  const isPlain = isText || typeof value === "number" || typeof value === "boolean";
  if (isKnown ? name === "children" : MISTAKEN.test(name)) {
    report(`"${name}" shows nothing. Use class, textContent or innerHTML, or put children after the properties.`);
  }
  if (isText && value && /^on/.test(name) && name.toLowerCase() in element) {
    report(`${name} needs a function, not a text.`);
  } else if (value && typeof value === "object" && /^class(Name|List)?$/.test(name)) {
    element.className = classesOf(value);
  } else if (value && !isPlain && (name === "style" || name === "dataset")) {
    for (const [key, part] of Object.entries(value)) {
      if (name === "style") setStyle(element, key, part);
      else element.dataset[key] = part;
    }
  } else if (isText && (SWITCHED_BY_WORD.includes(name) || (value.endsWith("%") && element[name] === 0))) {
    element.setAttribute(name, value);
  } else if (!Reflect.set(element, name, value)) {
    if (value != null) setAttribute(element, name, value?.id ?? value); // the property is read-only, like `list`
  } else if (!isKnown) {
    // It has also become a property, because pages keep their own data on elements.
    if (typeof value === "function" && /^on/.test(name)) element.addEventListener(name.slice(2).toLowerCase(), value);
    else if (isPlain && /^[a-z][\w:.-]*$/i.test(name)) setAttribute(element, name, value);
    else if (value != null && name.includes("-")) report(`the attribute "${name}" needs a text or a number.`);
  }
}

/** A list takes only the value of one of its options.
 * @param {any} element @param {string} name @param {unknown} value */
function setChoice(element, name, value) {
  const isOfList = name === "value" && element instanceof HTMLSelectElement;
  if (!isOfList || [...element.options].some((option) => option.value === `${value}`)) setField(element, name, value);
  else if (value) report(`the select has no option with the value "${value}".`);
}

/** Returns what to append for a child. A list without elements stays one text, with commas.
 * @param {any} child @returns {any[]} */
function partsOf(child) {
  if (child == null) return [];
  if (child instanceof Node) return [child];
  if (isList(child)) {
    const parts = [...child].flat(Infinity);
    if (parts.some((part) => part instanceof Node)) return parts.flatMap(partsOf);
  }
  if (child === false) report('the child false is shown as a text. For no child, give null or "".');
  else if (typeof child === "function" || (typeof child === "object" && `${child}`.startsWith("[object "))) {
    report("a child is neither an element nor a text.");
  }
  return [child];
}

/** @param {string} tag @param {any} fields @param {unknown[]} children @returns {HTMLElement} */
export function makeElement(tag, fields, children) {
  const isChild = ["string", "number"].includes(typeof fields) || fields instanceof Node || isList(fields);
  if (isChild) return makeElement(tag, {}, [fields, ...children]);
  if (typeof fields === "function") report("give a function with its name, such as { onclick }.");
  const element = document.createElement(tag);
  if (element instanceof HTMLUnknownElement) report(`unknown tag "${tag}". Use one of HTML, such as "p".`);
  const entries = Object.entries(fields ?? {});
  for (const [name, value] of entries) if (!CHOICES.includes(name)) setField(element, name, value);
  element.append(...children.flatMap(partsOf));
  for (const [name, value] of entries) if (CHOICES.includes(name)) setChoice(element, name, value);
  return element;
}
