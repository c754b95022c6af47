// The shelf: the row of begun films, the open folder and the search. Further tiles are made while people scroll.
import { computer } from "./computer.js";
import { drawKeepFolder } from "./keep-folder.js";
import { countedIn, homeOf, itemsOf } from "./layout.js";
import { allFilms } from "./library.js";
import { each, find, t } from "./page.js";
import { play } from "./player.js";
import { begunOf } from "./progress.js";
import { countText, drawTile, makeTile } from "./tiles.js";
import { folderOf, hasYear, isEpisode, titleBelow, titleOf, titleWithFolders, writeTitle } from "./titles.js";
import { write } from "./zyre-kit.js";

/** @typedef {import("./computer.js").Film} Film */
/** @typedef {import("./layout.js").Item} Item */

const MAX_BEGUN = 12;
const BATCH = 30; // tiles that are added at a time: more than a screen

/** @type {HTMLInputElement} */
const search = find("#top input");
/** The number of tiles for each folder, so that "Back" finds its place. @type {Map<string, number>} */
const lengths = new Map();

/** The open folder. */
let folder = "";
/** The words of the search. @type {string[]} */
let words = [];

const length = () => lengths.get(folder) ?? BATCH;

/** Ignores case, accents, the width of letters, the kind of kana, and the script of digits. @param {string} text */
const searchable = (text) =>
  text
    .normalize("NFKD")
    .replace(/\p{M}/gu, "")
    .replace(/[\u30a1-\u30f6]/g, (katakana) => String.fromCharCode(katakana.charCodeAt(0) - 0x60))
    .replace(/[\u0660-\u0669\u06f0-\u06f9]/g, (digit) => `${digit.charCodeAt(0) % 16}`)
    .toLowerCase();

/** @param {Film[]} films @param {string[]} wanted */
const matching = (films, wanted) =>
  films.filter(({ name }) => {
    const text = searchable(`${name} ${titleOf(name)}`);
    return wanted.every((word) => text.includes(word));
  });

/** The syllables of an unfinished word, as in pinyin, must not empty the shelf. But they count if they match, because
 * Android composes each word. @param {Event} event */
function onSearch(event) {
  const typed = searchable(search.value).split(/\s+/).filter(Boolean);
  if (event instanceof InputEvent && event.isComposing && !matching(allFilms(), typed).length) return;
  words = typed;
  drawShelf();
}

/** @param {HTMLElement} tile @param {Item} item */
function open(tile, { id, film, isFolder }) {
  history.replaceState({ ...history.state, tile: [tile.closest("ul")?.id, id] }, "");
  if (!isFolder) return play(film);
  history.pushState({ folder: id }, "");
  drawShelf();
  scrollTo(0, 0);
  find("#shelf .tile").focus({ preventScroll: true });
}

/** After "Back", returns to the tile that was opened. The row of begun films may have moved it, or lost it. */
export function focusLastTile() {
  const [list, id] = history.state?.tile ?? [];
  const tiles = [...document.querySelectorAll(`#${list} .tile`)].filter((tile) => tile instanceof HTMLElement);
  const tile = tiles.find(({ dataset }) => dataset.id === id) ?? (list && find(".tile"));
  tile?.focus({ preventScroll: true });
  requestAnimationFrame(() => tile?.scrollIntoView({ block: "nearest", inline: "nearest" })); // after the browser's jump
}

/** @param {HTMLElement} list @param {Item[]} items @param {(item: Item) => [string, string?]} titleAndPoster */
function drawTiles(list, items, titleAndPoster) {
  each(list, items, makeTile, (element, item) => {
    const [tile] = element.getElementsByTagName("button");
    tile.dataset.id = item.id;
    tile.onclick = () => open(tile, item);
    drawTile(tile, item, ...titleAndPoster(item));
  });
}

/** @param {Film} film */
const itemOf = (film) => ({ id: film.id, film });

/** A begun episode has the name and the poster of its series. @param {Film[]} films */
function drawBegun(films) {
  const begun = begunOf(films).slice(0, MAX_BEGUN);
  find("#begun").hidden = !begun.length;
  drawTiles(find("#begun-films"), begun.map(itemOf), ({ film }) => {
    const home = homeOf(film);
    const hasSeries = isEpisode(film.name) || home !== folderOf(film.name);
    const title = hasYear(film.name) ? titleOf(film.name) : titleWithFolders(film.name, folderOf(home));
    return [title, hasSeries || hasYear(home) ? home : ""];
  });
}

/** A film in a folder such as "Heat (1995)" has the folder's title, whatever its file is called. @param {Item} item */
function tileTitle({ id, film, inside, isFolder }) {
  if (isFolder || !inside) return titleOf(inside ? id : film.name);
  const isNamedByFolder = (inside.length > 1 || hasYear(folderOf(film.name))) && !isEpisode(film.name);
  return titleWithFolders(isNamedByFolder ? folderOf(film.name) : film.name, folderOf(id));
}

export function drawShelf() {
  const films = allFilms();
  const wanted = history.state?.folder ?? "";
  folder = films.some(({ name }) => name.startsWith(wanted)) ? wanted : "";
  const isSearch = words.length > 0;
  const shown = isSearch ? matching(films, words) : films.filter(({ name }) => name.startsWith(folder));
  const { items, inner } = isSearch ? { items: shown.map(itemOf), inner: "" } : itemsOf(shown, folder);
  const heading = inner ? titleWithFolders(inner) : isSearch ? t("results") : t("all");
  drawBegun(folder || isSearch ? [] : films);
  drawTiles(find("#shelf"), items.slice(0, length()), (item) =>
    isSearch ? [titleWithFolders(item.film.name)] : [titleBelow(tileTitle(item), heading), item.inside && item.id],
  );
  drawKeepFolder(shown);
  find("#more").hidden = items.length <= length();
  find("#top").hidden = find("#heading").hidden = !films.length;
  find("#up").hidden = !folder && !isSearch;
  find("#empty").hidden = !(computer.films || films.length) || items.length > 0;
  writeTitle(find("#place"), heading);
  write(find("#count"), films.length ? countText(countedIn(films, "")) : "");
  write(find("#empty"), films.length ? t("no-match") : t("no-films", { command: "zyre web films FOLDER" }));
}

function showMore() {
  lengths.set(folder, length() + BATCH);
  drawShelf();
  end.disconnect(); // a new observation reports the end again if it is still near
  end.observe(find("#more"));
}

const end = new IntersectionObserver((entries) => entries.at(-1)?.isIntersecting && showMore(), {
  rootMargin: "400px",
});
end.observe(find("#more"));
find("#more").onclick = showMore;
find("#up").onclick = () => {
  if (!words.length) return history.back();
  search.value = "";
  words = [];
  drawShelf();
};
for (const type of ["input", "compositionend"]) search.addEventListener(type, onSearch);
