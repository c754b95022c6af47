// Takes the host's key out of the address bar, which a whole room can read on a projector. An alias takes its place.
// It works only in this browser, but there also after a reload, in a new tab and as a bookmark.
import { HIDDEN, realHash } from "./zyre-alias.js";
import { attempt, random } from "./zyre-connection.js";
import { isTV } from "./zyre-devices.js";
import { siteUrl } from "./zyre-link.js";
import { mayReload } from "./zyre-switch.js";

/** Phones and tablets keep the key, because an icon on their home screen may not share the browser's storage. */
const WATCHED = "(pointer: fine), (pointer: none), (min-width: 1400px)";

const isWatched = () => matchMedia(WATCHED).matches || isTV();

/** A user's own page must ask for the alias, because it may read `location.hash`. library.py marks the ready pages. */
export const isReadyPage = () => "zyreReady" in document.documentElement.dataset;

/** @param {string} hash */
const itemOf = (hash) =>
  attempt(() => Object.keys(localStorage).find((name) => name.startsWith(HIDDEN) && localStorage[name] === hash));

/** Hides a key, if the browser can store it.
 * @param {string} hash the part of the host's link from "#"
 * @param {HTMLAnchorElement} home a link, whose address a browser shows under the mouse */
export function hideKey(hash, home) {
  if (!isWatched()) return;
  const item = itemOf(hash) ?? `${HIDDEN}#host-${random(4)}`;
  const alias = item.slice(HIDDEN.length);
  attempt(() => {
    localStorage.setItem(item, hash);
    if (location.hash === hash) history.replaceState(history.state, "", alias);
    if (home.hash === hash) home.hash = alias;
  });
}

/** @returns {Promise<boolean>} */
const askIfPrivate = () =>
  fetch(new URL("zyre.qr", siteUrl()), { method: "POST", body: location.href })
    .then(async (answer) => (await answer.json()).isPrivate)
    .catch(() => false);

/** Hides a host's key with which the page has not connected.
 * @param {HTMLAnchorElement} home @param {boolean} waitsForName */
export function guardAddress(home, waitsForName) {
  if (!isWatched()) return;
  const opened = realHash();
  const check = async () => {
    const hash = realHash();
    if (!itemOf(hash) && !(await askIfPrivate())) return;
    hideKey(hash, home);
    if (hash !== opened && mayReload()) location.reload(); // a link that differs only behind "#" loads no page
  };
  addEventListener("hashchange", check);
  if (waitsForName || itemOf(opened)) check();
}
