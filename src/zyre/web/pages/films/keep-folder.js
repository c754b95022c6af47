// "Keep all" for the films of a folder or a search, with the space that they need. Advice and "Remove" stand below
// the shelf, and open by themselves only for the person that keeps the films.
import { computer, redraw, urlOf } from "./computer.js";
import { copyOf, failures, forget, isFetching, kept, want } from "./keep.js";
import { find, format, t } from "./page.js";
import { promiseOf } from "./reopen.js";
import { freeSpace } from "./storage.js";
import { actsOn, trying, write } from "./zyre-kit.js";

/** @typedef {import("./computer.js").Film} Film */

/** @type {Film[]} */
let films = [];
/** @type {number | undefined} */
let free;
let measuredWith = -1; // the bytes of the kept films when `free` was measured
let wasOnline = false;

/** @param {Film[]} some */
const bytesKept = (some) => some.reduce((sum, { id }) => sum + (kept.get(id)?.have ?? 0), 0);
/** @param {Film[]} some */
const bytesNeeded = (some) => some.reduce((sum, { id, size }) => sum + (kept.get(id)?.total ?? size), -bytesKept(some));
const missing = () => films.filter((film) => !copyOf(film) && !isFetching(film) && urlOf(film));

/** @param {number} bytes */
function sizeText(bytes) {
  const power = Math.min(4, Math.max(1, Math.floor(Math.log10(bytes) / 3)));
  const number = bytes / 1000 ** power;
  const digits = number < 10 ? 1 : 0;
  const unit = `${["kilo", "mega", "giga", "tera"][power - 1]}byte`;
  return format.number(number, { style: "unit", unit, minimumFractionDigits: digits, maximumFractionDigits: digits });
}

/** Returns the one line above the shelf. */
function spaceText() {
  const fetching = films.filter(isFetching);
  if (fetching.length) return t("to-go", { size: sizeText(bytesNeeded(fetching)) });
  if (films.every(copyOf)) return t("kept");
  if (films.some(({ id }) => failures.has(id))) return t("some-not-kept");
  return free === undefined ? "" : t("free", { size: sizeText(free) });
}

function drawStorage() {
  const copies = films.filter(copyOf);
  const fetching = films.filter(isFetching);
  const state = t("kept-of", { kept: copies.length, all: films.length, size: sizeText(bytesKept(copies)) });
  const advice = [
    films.map(({ id }) => failures.get(id)).find(Boolean),
    copies.length && !fetching.some(urlOf) && promiseOf(t("they-play")),
    free === undefined && missing().length && t("free-unknown"),
  ];
  find("#storage").hidden = !films.some(({ id }) => kept.has(id));
  write(find("#storage summary"), fetching.length && !fetching.some(urlOf) ? `${state} ${t("rest-waits")}` : state);
  write(find("#storage p"), advice.filter(Boolean).join(" "));
  if (wasOnline && !computer.room?.online) find("#storage").open = false; // the trip has begun
  wasOnline = Boolean(computer.room?.online);
}

async function measure() {
  const used = bytesKept([...kept.values()]);
  if (used === measuredWith) return;
  measuredWith = used;
  free = await freeSpace();
  write(find("#space"), spaceText());
}

/** @param {Film[]} shown the films of the folder, with those in its subfolders */
export function drawKeepFolder(shown) {
  films = shown;
  const wanted = missing();
  const values = { count: wanted.length, size: sizeText(bytesNeeded(wanted)) };
  find("#whole-folder").hidden = films.length < 2 || !films.some(urlOf);
  find("#whole-folder").classList.toggle("zyre-control", !films.some(isFetching)); // a download stays in sight
  find("#keep-all").hidden = !wanted.length;
  find("#stop-all").hidden = !films.some(isFetching);
  write(find("#keep-all"), wanted.length === films.length ? t("keep-all", values) : t("keep-more", values));
  // "Stop" takes the place of "Keep all", and all three act on other films after a change of the folder.
  const subject = `${films[0]?.id} ${films.length} ${wanted.length > 0} ${films.some(isFetching)}`;
  for (const button of ["#keep-all", "#stop-all", "#remove-all"]) actsOn(find(button), subject);
  drawStorage();
  write(find("#space"), spaceText());
  measure();
}

find("#keep-all").onclick = trying(async () => {
  const needed = bytesNeeded(missing());
  if (free !== undefined && needed > free) {
    if (!confirm(t("lack", { needed: sizeText(needed), free: sizeText(free) }))) return;
  }
  await want(missing());
  find("#storage").open = true;
  redraw();
});

find("#stop-all").onclick = trying(async () => {
  await forget(films.filter(isFetching));
  redraw();
});

find("#remove-all").onclick = trying(async () => {
  const own = films.filter(({ id }) => kept.has(id));
  if (confirm(t("remove-films", { count: own.length }))) await forget(own);
  redraw();
});
