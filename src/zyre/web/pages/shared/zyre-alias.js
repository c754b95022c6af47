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
