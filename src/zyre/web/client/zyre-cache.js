// Puts pages into the browser's HTTP cache, so that they open without their computer: see fallback_page.py.
import { isWebKit } from "./zyre-safari.js";

const FRAME_TIME = 10; // seconds for a page in a frame, and for the cookie that goes with it

/** One page at a time, because all have the same cookie. @type {Promise<unknown>} */
let queue = Promise.resolve();

/** Throws unless the browser may use the answer later without asking. @param {string} url @param {RequestInit} [options] */
export async function cacheFile(url, options) {
  const answer = await fetch(url, { cache: "no-cache", redirect: "error", ...options });
  await answer.blob();
  if (!answer.ok || !answer.headers.get("Cache-Control")?.includes("max-age")) throw new Error(`${url} is not cached`);
}

/** WebKit opens a cached page only if it was loaded as a page. @param {string} url */
async function loadInFrame(url) {
  const frame = Object.assign(document.createElement("iframe"), { src: url, hidden: true });
  frame.sandbox.add("allow-same-origin"); // but no scripts
  await new Promise((resolve, reject) => {
    frame.onload = resolve;
    setTimeout(reject, 1000 * FRAME_TIME, new Error(`${url} does not load`));
    document.body.append(frame);
  }).finally(() => frame.remove());
}

/** @param {string} url */
export async function cachePage(url) {
  await cacheFile(url);
  if (isWebKit()) await loadInFrame(url);
}

/** A frame can send no header of its own. @param {number} seconds */
function askForFallback(seconds) {
  // biome-ignore lint/suspicious/noDocumentCookie: the Cookie Store API needs https
  document.cookie = `zyre-fallback=1; path=/; samesite=strict; max-age=${seconds}`;
}

/** Stores the fallback page under the address of a ready page. @param {string} path */
export function cacheFallback(path) {
  const store = async () => {
    await cacheFile(path, { cache: "reload", headers: { "Zyre-Fallback": "1" } });
    if (!isWebKit()) return;
    askForFallback(FRAME_TIME);
    await loadInFrame(path).finally(() => askForFallback(0));
  };
  queue = queue.then(store, store);
  return queue;
}
