// Takes the host's key out of the address bar, where others can read it on a projector or over a shoulder. An alias
// takes its place. It works only in this browser, but there also after a reload, in a new tab and as a bookmark.
import { HIDDEN, realHash } from "./zyre-alias.js";
import { attempt, random } from "./zyre-connection.js";
import { keyIn, siteUrl } from "./zyre-link.js";
import { mayReload } from "./zyre-switch.js";

/** A user's own page must ask for the alias, because it may read `location.hash`. library.py marks the ready pages. */
export const isReadyPage = () => "zyreReady" in document.documentElement.dataset;

/** @param {string} hash */
const itemOf = (hash) =>
  attempt(() => Object.keys(localStorage).find((name) => name.startsWith(HIDDEN) && localStorage[name] === hash));

/** Hides a key, if the browser can store it.
 * @param {string} hash the part of the host's link from "#"
 * @param {HTMLAnchorElement} home a link, whose address a browser shows under the mouse */
export function hideKey(hash, home) {
  const item = itemOf(hash) ?? `${HIDDEN}#host-${random(4)}`;
  const alias = item.slice(HIDDEN.length);
  attempt(() => {
    localStorage.setItem(item, hash);
    if (location.hash === hash) history.replaceState(history.state, "", alias);
    if (home.hash === hash) home.hash = alias;
  });
}

/** The text behind a dot is the secret of a camera, which no page sends.
 * @param {string} hash @returns {Promise<boolean>} */
const askIfPrivate = (hash) =>
  fetch(new URL("zyre.qr", siteUrl()), { method: "POST", body: `${siteUrl()}${hash.split(".")[0]}` })
    .then(async (answer) => (await answer.json()).isPrivate)
    .catch(() => false);

/** Hides a key with which the page has not connected. Returns whether it is a host's.
 * @param {HTMLAnchorElement} home */
export async function hideIfPrivate(home) {
  const hash = realHash();
  if (!keyIn(location) || !(itemOf(hash) || (await askIfPrivate(hash)))) return false;
  hideKey(hash, home);
  return true;
}

/** Checks the key of a page that cannot connect yet, and each key that is entered later.
 * @param {HTMLAnchorElement} home @param {boolean} waitsForName */
export function guardAddress(home, waitsForName) {
  const opened = realHash();
  const check = async () => {
    if (!(await hideIfPrivate(home))) return;
    if (realHash() !== opened && mayReload()) location.reload(); // a link that differs only behind "#" loads no page
  };
  addEventListener("hashchange", check);
  if (waitsForName || itemOf(opened)) check();
}
