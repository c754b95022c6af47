// Runs from the browser's HTTP cache in place of a page, and so imports nothing: see fallback_page.py.

const PATIENCE = 3000; // ms; away from home, the address of the computer may not even be refused

function keptPage() {
  try {
    return localStorage.getItem(`zyre-fallback ${location.pathname}`);
  } catch {
    return null;
  }
}

/** @param {unknown} isComputerThere */
function leave(isComputerThere) {
  const kept = keptPage();
  // biome-ignore lint/suspicious/noDocumentCookie: a cookie left by zyre-cache.js would ask for this page again
  document.cookie = "zyre-fallback=; path=/; max-age=0";
  if (kept && !isComputerThere) location.replace(kept + location.hash);
  else location.reload(); // asks the server, and its answer replaces this page in the cache
}

// With 502 to 504, a proxy says that the computer is away.
const answers = fetch("zyre.css", { method: "HEAD", cache: "no-store", redirect: "manual" }).then(
  ({ status }) => status < 502 || status > 504,
  () => false,
);
Promise.race([answers, new Promise((resolve) => setTimeout(resolve, PATIENCE))]).then(leave);

export {};
