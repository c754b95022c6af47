// Finds the two parts of a page's link: the address of the site, and the key behind "#". A bundler moves this module
// away from the site's address, and a router replaces the key. See docs/reference/bundlers.md.
import { realHash } from "./zyre-alias.js";
import { attempt } from "./zyre-connection.js";

const NO_KEY =
  'This link is not valid: its key is missing. Ask for an invitation, or add the part from "#" of the first link.';
const NO_URL =
  'join() needs the link that "zyre web" prints, as in join("GAME", { url: "http://192.168.1.20:8080/#w7hq3mzk" })';

/** @param {string | undefined} url */
const isHttp = (url) => /^https?:\/\//.test(url ?? "");

/** Returns the text behind "#", unless it is the path of a router.
 * @param {{hash: string}} url */
export const keyIn = (url) => (/^#!?\//.test(url.hash) ? "" : realHash(url).slice(1));

/** Stores the key before a router drops it. The plugin for Vite copies the source of this function into the page, so
 * it must use nothing else of this module.
 * @param {boolean} clearsHash */
export function saveOpenedKey(clearsHash) {
  if (!location.hash || /^#!?\//.test(location.hash)) return;
  try {
    sessionStorage["zyre-opened"] = location.hash.slice(1);
    if (clearsHash) history.replaceState(history.state, "", "#/");
  } catch {}
}

const script = import.meta.url;
const isServed = isHttp(script) && /^(?!.*\/node_modules\/).*\/zyre-link\.js$/.test(script);
const navigation = /** @type {PerformanceNavigationTiming | undefined} */ (
  globalThis.document && attempt(() => performance.getEntriesByType("navigation")[0])
);
/** The address of the page before a router has changed it. */
const loadedAt = navigation && isHttp(navigation.name) ? navigation.name : attempt(() => location.href);

const declaredSite = () => globalThis.document?.querySelector("meta[name=zyre-site]")?.getAttribute("content");
const isApp = () => !isServed || Boolean(declaredSite());

/** The text behind "#" when the page was loaded. WebKit leaves it out of `loadedAt`. */
const openedKey =
  globalThis.document &&
  (attempt(() => keyIn(new URL(loadedAt))) ||
    (isApp() && attempt(() => sessionStorage["zyre-opened"])) ||
    attempt(() => keyIn(location)));

if (globalThis.document && isApp()) saveOpenedKey(false);

/** Returns the address of the site that has served this page, with "/" at its end. */
export function siteUrl() {
  const declared = declaredSite();
  if (declared) return new URL(declared, loadedAt);
  if (isServed) return new URL(script.replace(/[^/]*$/, ""));
  if (!isHttp(loadedAt)) throw new Error(NO_URL);
  // The site contains both the page and its bundle, such as /quiz/scores/3 and /quiz/assets/index.js.
  let folder = new URL("./", loadedAt);
  while (isHttp(script) && folder.pathname !== "/" && !script.startsWith(folder.href)) folder = new URL("../", folder);
  return folder;
}

const keyPlace = () => `zyre-key ${siteUrl().pathname}`;

/** Returns the texts that may be the key of this page, the most likely first. Only the gateway can tell a key from an
 * anchor such as "#scores".
 * @returns {string[]} */
export function pageKeys() {
  if (!isHttp(loadedAt)) return [location.hash.slice(1)];
  const loaded = new URL(loadedAt);
  const given = [keyIn(location), openedKey];
  const accepted = [attempt(() => sessionStorage[keyPlace()]), isApp() && attempt(() => localStorage[keyPlace()])];
  // A link that was just opened must not get the rights of an earlier one.
  const isFirstPage =
    !isApp() || [script, siteUrl().href].some((url) => url.startsWith(loaded.origin + loaded.pathname));
  const isNewLink = navigation?.type === "navigate" && isFirstPage && openedKey;
  const keys = [...given, ...(isNewLink ? [] : accepted)].filter(Boolean);
  return [...new Set([...keys, realHash().slice(1)])];
}

/** Keeps an accepted key for the next load of this tab. An app also keeps it for the tabs that its links open.
 * @param {string} key */
function keepKey(key) {
  attempt(() => {
    sessionStorage.removeItem("zyre-opened");
    sessionStorage[keyPlace()] = key;
    if (isApp()) localStorage[keyPlace()] = key;
  });
}

/** Lets the browser load all files of the site's folder: see folder_lock.py.
 * @param {URL} site @param {string} token */
export function unlockFolder(site, token) {
  attempt(() => {
    if (site.origin !== location.origin) return;
    const path = site.pathname.replace(/(.)\/[^/]*$/, "$1");
    // biome-ignore lint/suspicious/noDocumentCookie: cookieStore needs HTTPS
    document.cookie = `zyre-link-${site.port}=${token}; Path=${path}; SameSite=Lax`;
  });
}

let isPrivate = false;

/** Whether the page has joined with its own key, and must not pass that on. */
export const hasPrivateKey = () => isPrivate;

/** Calls `open` with the address of the site, and with each possible key until the gateway knows one.
 * @template Room
 * @param {{url?: string, key?: string}} options
 * @param {(site: URL, key: string) => Promise<Room>} open
 * @returns {Promise<Room>} */
export async function withLink({ url, key }, open) {
  if (url && !(declaredSite() && url === location.href)) {
    if (!isHttp(url)) throw new Error(NO_URL);
    return open(new URL(url), key ?? realHash(new URL(url)).slice(1));
  }
  const site = siteUrl();
  if (typeof key === "string") return open(site, key);
  let refusal;
  for (const candidate of pageKeys()) {
    try {
      const room = await open(site, candidate);
      keepKey(candidate);
      isPrivate = "is_private" in Object(room);
      return room;
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "link-invalid")) throw error;
      refusal ??=
        keyIn({ hash: `#${candidate}` }) || !isApp() ? error : Object.assign(new Error(NO_KEY), { code: "no-key" });
    }
  }
  attempt(() => sessionStorage.removeItem("zyre-opened"));
  throw refusal;
}
