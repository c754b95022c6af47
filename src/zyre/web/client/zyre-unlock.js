// Runs in the page that stands in for a file which needs the link: see folder_lock.py. It trades the key for a cookie,
// and loads the address again.
import { attempt } from "./zyre-connection.js";
import { pageKeys, siteUrl } from "./zyre-link.js";

async function unlock() {
  for (const key of new Set([...pageKeys(), attempt(() => localStorage[`zyre-key ${siteUrl().pathname}`]) ?? ""])) {
    if (!(await fetch(new URL("zyre.link", siteUrl()), { method: "POST", body: key })).ok) continue;
    attempt(() => sessionStorage.setItem(`zyre-key ${siteUrl().pathname}`, key));
    // A browser that refuses cookies would otherwise reload for ever.
    if ((await fetch(location.href, { method: "HEAD", cache: "no-store" })).status !== 403) return location.reload();
  }
  document.querySelector("p")?.removeAttribute("hidden");
}

addEventListener("hashchange", unlock); // a link that differs only behind "#" loads no page
unlock();
