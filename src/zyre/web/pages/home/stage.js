// What only a stage needs: its style, and a focus that returns to the tile that was opened. home.js loads it.
import { find, make } from "./page.js";

/** The key with which a tab remembers the path of the tile that a remote control has opened. */
const OPENED = "zyre-opened-tile";

const root = document.documentElement;
const tiles = find("#tiles");

/** @param {MouseEvent} event */
function rememberTile({ target }) {
  const link = target instanceof Element && root.classList.contains("zyre-remote") && target.closest("a");
  sessionStorage.setItem(OPENED, link ? link.pathname : "");
}

/** Focuses a tile as soon as the tiles are drawn. @param {string} path */
function returnTo(path) {
  const observer = new MutationObserver(() => {
    observer.disconnect();
    const link = [...tiles.querySelectorAll("a")].find(({ pathname }) => pathname === path);
    if (!link) return;
    root.classList.add("zyre-remote");
    link.focus();
  });
  observer.observe(tiles, { childList: true });
}

try {
  const path = sessionStorage.getItem(OPENED);
  if (path) returnTo(path);
  tiles.addEventListener("click", rememberTile);
} catch {
  // The browser forbids storage, so the focus starts at the first tile.
}

await new Promise((resolve) => {
  document.head.append(make("link", { rel: "stylesheet", href: "stage.css", onload: resolve, onerror: resolve }));
});
