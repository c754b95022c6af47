// Starts the page: first with the films of this device, and then with those of the computer.
import { computer, onChange, redraw } from "./computer.js";
import { kept, loadKept } from "./keep.js";
import { setServed } from "./library.js";
import { enter, find, languageSwitch } from "./page.js";
import { drawPlayer, player, resume } from "./player.js";
import { isKeptPage, returnToComputer } from "./reopen.js";
import { drawShelf, focusLastTile } from "./shelf.js";
import { isStage, stage, useStage } from "./zyre-kit.js";

async function connect() {
  const room = await enter({ asks: false });
  computer.room = room;
  let lastList = Promise.resolve();
  (await room.files.loaded).subscribe((files) => {
    // One list after the other. If a rename cannot be followed now, the next list or visit tries again.
    lastList = lastList.then(() => setServed(files)).then(redraw, redraw);
  });
  room.on("offline", redraw);
  room.on("welcome", () => {
    resume();
    redraw();
  });
}

let isDownloading = false;
let failedImports = 0;

/** Most visits need no downloads. An open player loads them ahead, because another computer may soon take over. */
async function startDownloads() {
  if (isDownloading || !computer.room?.online || !(kept.size || player.open)) return;
  isDownloading = true;
  try {
    // A browser remembers a failed import, so each further attempt needs another address.
    const query = failedImports ? `?${failedImports}` : "";
    const [downloads, caching] = await Promise.all([import(`./downloads.js${query}`), import(`./caching.js${query}`)]);
    downloads.fetchWanted();
    onChange(caching.prepareReopening);
    caching.prepareReopening();
  } catch {
    failedImports++;
    isDownloading = false;
  }
}

/** @type {Promise<void> | undefined} */
let staging;

/** If the computer is away, the page may have to do without the stage's files. */
function loadStage() {
  if (isStage()) staging ??= import("./stage.js").then(({ start }) => start()).catch(() => {});
  return staging;
}

async function start() {
  useStage({ scrolls: true });
  stage.addEventListener("change", loadStage);
  await Promise.all([loadKept(), loadStage()]);
  redraw();
  find("#away").hidden = !isKeptPage;
  if (isKeptPage) find("header").append(languageSwitch());
  await (isKeptPage ? returnToComputer(() => player.open) : connect());
}

for (const listener of [drawShelf, drawPlayer, startDownloads]) onChange(listener);
addEventListener("popstate", () => {
  player.close();
  redraw();
  focusLastTile();
});
// While the player fills the screen, no tile can take the focus.
addEventListener("fullscreenchange", () => player.open || focusLastTile());
addEventListener("zyre-language", redraw);
start();
