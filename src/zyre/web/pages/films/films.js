// Starts the page: first with the films of this device, and then with those of the computer.
import { computer, onChange, redraw } from "./computer.js";
import { fetchWanted, loadKept } from "./keep.js";
import { setServed } from "./library.js";
import { enter, find, languageSwitch } from "./page.js";
import { drawPlayer, player, resume } from "./player.js";
import { isKeptPage, prepareReopening, returnToComputer } from "./reopen.js";
import { drawShelf } from "./shelf.js";

async function connect() {
  const room = await enter({ asks: false });
  computer.room = room;
  (await room.files.loaded).subscribe((files) => {
    setServed(files);
    redraw();
  });
  room.on("offline", redraw);
  room.on("welcome", () => {
    resume();
    redraw();
  });
  fetchWanted();
}

async function start() {
  await loadKept();
  redraw();
  find("#away").hidden = !isKeptPage;
  if (isKeptPage) find("header").append(languageSwitch());
  await (isKeptPage ? returnToComputer(() => player.open) : connect());
}

for (const listener of [drawShelf, drawPlayer, prepareReopening]) onChange(listener);
addEventListener("popstate", () => {
  player.close();
  redraw();
});
addEventListener("zyre-language", redraw);
start();
