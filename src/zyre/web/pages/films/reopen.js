// Lets the link open the kept films without the computer, where the page has no service worker.
//
// The browser's HTTP cache gets a copy of this page under kept/, and a small page under the link that leads there if
// the computer does not answer: see fallback_page.py. The ordinary addresses of scripts never get outdated copies.
import { computer, redraw } from "./computer.js";
import { kept } from "./keep.js";
import { remembered, t } from "./page.js";
import { riskOfDeletion } from "./storage.js";
import { cacheFallback, cacheFile, cachePage } from "./zyre-cache.js";
import { sleep, useKeptLanguages } from "./zyre-kit.js";
import { isWebKit, timeLimit } from "./zyre-safari.js";

const RETRY = 3; // seconds between two attempts to reach the computer

export const isKeptPage = location.pathname.endsWith("/kept/index.html");

// Now, because the browser lists only the first few hundred requests.
const files = performance.getEntriesByType("resource").flatMap(({ name }) => name.match(/[\w-]+\.(?:js|css)$/) ?? []);
const catalogues = useKeptLanguages(new URL(isKeptPage ? "./" : "kept/", location.href));

/** @type {boolean | undefined} */
let wasWanted;
let canReopen = isKeptPage;
addEventListener("zyre-language", () => {
  wasWanted = undefined; // the copy gets the new texts
});

/** Fills the cache when this device has its first film, and at each later visit. */
export async function prepareReopening() {
  const page = computer.room?.online && computer.room.page;
  const isWanted = kept.size > 0;
  if (!page || isWanted === wasWanted) return;
  wasWanted = isWanted;
  const languages = isWanted && Promise.allSettled(catalogues.map((url) => cacheFile(url)));
  if (page.isHousehold) return; // its service worker keeps the rest
  const links = [location.pathname, ...(page.hasHome ? [new URL("../", location.href).pathname] : [])];
  if (!isWanted) {
    for (const link of links) remembered(`zyre-fallback ${link}`, "");
    return;
  }
  try {
    await Promise.all([languages, ...files.map((name) => cacheFile(`kept/${name}`))]);
    await cachePage("kept/index.html");
    for (const link of links) {
      remembered(`zyre-fallback ${link}`, new URL("kept/index.html", location.href).pathname);
      await cacheFallback(link);
    }
    canReopen = true;
    redraw();
  } catch {
    await sleep(10 * RETRY);
    wasWanted = undefined;
  }
}

/** Returns sentences on how far people can rely on a kept film. @param {string} start */
export function promiseOf(start) {
  const risk = riskOfDeletion(isWebKit());
  const hasWorker = computer.room ? computer.room.page?.isHousehold : !isKeptPage;
  const limit = canReopen ? t("reopen") : t("keep-tab");
  return [start, !hasWorker && limit, risk].filter(Boolean).join(" ");
}

/** Leaves the copy of the page when the computer serves films again. @param {() => boolean} isBusy */
export async function returnToComputer(isBusy) {
  for (;;) {
    await sleep(RETRY);
    const signal = timeLimit(1000 * RETRY);
    const answer = await fetch("../films.css", { method: "HEAD", cache: "no-store", signal }).catch(() => undefined);
    if (answer?.ok && !isBusy()) return location.replace(`../${location.hash}`);
  }
}
