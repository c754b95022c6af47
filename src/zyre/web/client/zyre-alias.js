// Reads the alias that zyre-host-key.js puts into the address bar. So does zyre-develop.js, which cannot import.

/** The start of its name in `localStorage`. */
export const HIDDEN = "zyre-hidden ";

/** Returns the part of a link from "#", with the key in place of an alias. @param {{hash: string}} url */
export function realHash({ hash } = location) {
  try {
    return (hash.startsWith("#host-") && localStorage.getItem(HIDDEN + hash)) || hash;
  } catch {
    return hash;
  }
}

/** Gives a link the key only while it is followed, because a browser shows the address of the link under the mouse.
 * @param {HTMLAnchorElement} link leads to a page that may not know the alias */
export function addKeyOnClick(link) {
  for (const type of ["click", "auxclick", "contextmenu"]) {
    link.addEventListener(type, () => {
      link.hash = realHash();
      setTimeout(() => Object.assign(link, { hash: location.hash }), 500);
    });
  }
}
