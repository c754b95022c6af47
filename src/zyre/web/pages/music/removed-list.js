// The dialog that puts removed and skipped songs back into the queue. music.js loads it at its first use.
import { each, find, make, t, translated } from "./page.js";
import { actsOn, trying, write } from "./zyre-kit.js";

/** @typedef {import("./party.js").Party} Party */
/** @typedef {import("./party.js").Song} Song */

/** @type {HTMLDialogElement} */
const dialog = find("#removed");
/** Counts how often the dialog was opened, so that its buttons settle each time. */
let openings = 0;

/** @param {Party} party @param {Song} song */
function makeRow(party, { id, title }) {
  const words = make("div", {}, make("bdi", {}, title), make("span", { className: "soft" }));
  const button = translated(make("button", { "data-icon": "rotate-ccw" }), "put-back");
  button.onclick = trying(() => party.restore(id));
  return make("li", {}, words, button);
}

/** @param {Party} party */
export function draw(party) {
  if (!dialog.open) return;
  const songs = party.removed;
  if (!songs.length) dialog.close();
  each(
    find("#removed ul"),
    songs,
    (song) => makeRow(party, song),
    (row, song) => {
      const [button] = row.getElementsByTagName("button");
      write(row.querySelector(".soft"), party.addedBy(song));
      button.ariaLabel = t("put-song-back", { title: song.title });
      actsOn(button, `${openings} ${song.id} ${songs.indexOf(song)} of ${songs.length}`);
    },
  );
}

/** @param {Party} party */
export function open(party) {
  find("#removed ul").scrollTop = 0;
  openings++;
  if (!dialog.open) dialog.showModal();
  draw(party);
}

actsOn(find("#close-removed"), ""); // a double tap on it must not reach the queue behind the dialog
find("#close-removed").onclick = () => dialog.close();
