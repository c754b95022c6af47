// The service worker of a household's pages: they open without their computer. The computer is always asked first, so
// a phone never shows an outdated page while it answers.
const CACHE = "zyre pages";
const PATIENCE = 3000; // ms; away from home, the address of the computer may not even be refused

let failedAt = -Infinity;

addEventListener("install", () => skipWaiting());
addEventListener("activate", (event) => event.waitUntil(clients.claim()));

// A page names the files that it had loaded before this worker ran. A redirect may lead to the login page of a proxy.
addEventListener("message", (event) =>
  event.waitUntil(caches.open(CACHE).then((cache) => Promise.allSettled(event.data.map((url) => cache.add(new Request(url, { redirect: "error" })))))));

async function answer(request) {
  const cache = await caches.open(CACHE), kept = await cache.match(request, { ignoreVary: true });
  if (kept && request.mode !== "navigate" && performance.now() - failedAt < 10 * PATIENCE) return kept; // wait once, not for each file
  const fetched = fetch(request).then((fresh) => (fresh.ok && !fresh.redirected && cache.put(request, fresh.clone()), (failedAt = -Infinity), fresh));
  if (!kept) return fetched;
  const fresh = await Promise.race([fetched.catch(() => {}), new Promise((resolve) => setTimeout(resolve, PATIENCE))]);
  if (fresh && !(fresh.status >= 502 && fresh.status <= 504)) return fresh; // with these, a proxy says that the computer is away
  failedAt = performance.now();
  return kept;
}

addEventListener("fetch", (event) => {
  const { method, destination, url } = event.request, { origin, pathname } = new URL(url);
  const isPage = ["document", "script", "style"].includes(destination) && !/\/(calls|files|dav)\//.test(pathname);
  if (method === "GET" && isPage && origin === location.origin) event.respondWith(answer(event.request));
});
