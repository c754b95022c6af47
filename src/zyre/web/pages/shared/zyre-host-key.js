// Takes the host's key out of the address bar, which a whole room can read on a projector. An alias takes its place.
// It works only in this browser, but there also after a reload, in a new tab and as a bookmark.

import { HIDDEN } from "./zyre-alias.js";
import { attempt, random } from "./zyre-connection.js";
import { isTV } from "./zyre-devices.js";

/** Phones and tablets keep the key, because an icon on their home screen may not share the browser's storage. */
const MAY_BE_WATCHED = "(pointer: fine), (pointer: none), (min-width: 1400px)";

/** Returns the alias for the part of a link from "#". Throws if the browser stores nothing. @param {string} hash */
function aliasOf(hash) {
  const known = Object.keys(localStorage).find((name) => name.startsWith(HIDDEN) && localStorage[name] === hash);
  const name = known ?? `${HIDDEN}#host-${random(4)}`;
  localStorage.setItem(name, hash);
  return name.slice(HIDDEN.length);
}

/** @param {string} key @param {HTMLAnchorElement} home a link, whose address a browser shows under the mouse */
export function hideKey(key, home) {
  if (!matchMedia(MAY_BE_WATCHED).matches && !isTV()) return;
  const hash = `#${key}`;
  const alias = attempt(() => aliasOf(hash));
  if (!alias) return; // the page itself still needs the key
  const hide = () => location.hash === hash && history.replaceState(history.state, "", alias);
  hide();
  addEventListener("hashchange", hide); // the same link, opened again in this tab, does not load the page again
  if (home.hash === hash) home.hash = alias;
}
