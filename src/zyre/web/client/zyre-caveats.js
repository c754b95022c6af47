// One line of caveats above the content of a page. The rest is one tap away.

/** @type {WeakMap<HTMLElement, (string | Node)[]>} */
const shown = new WeakMap();

/** @param {string} tag @param {string | Node} content */
function wrapped(tag, content) {
  const element = document.createElement(tag);
  element.append(content);
  return element;
}

/**
 * Shows the first part as one line, and all parts in full after a tap. Without any part, hides the element.
 * @param {HTMLElement} element
 * @param {...(string | Node | false | null | undefined)} given
 */
export function caveats(element, ...given) {
  const parts = given.flatMap((part) => part || []);
  const before = shown.get(element);
  element.hidden = !parts.length;
  if (before?.length === parts.length && parts.every((part, index) => part === before[index])) return;
  shown.set(element, parts);
  if (!parts.length) return element.replaceChildren();
  // The line keeps its element, and so its focus and a tap that has begun.
  if (!element.querySelector("summary")) element.replaceChildren(wrapped("details", wrapped("summary", "")));
  const line = /** @type {HTMLElement} */ (element.querySelector("summary"));
  element.classList.add("zyre-caveats");
  line.replaceChildren(parts[0]);
  while (line.nextSibling) line.nextSibling.remove();
  line.after(...parts.slice(1).flatMap((part) => [" ", wrapped("div", part)]));
}
