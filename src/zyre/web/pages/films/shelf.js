// The tiles of the folders and films. Further tiles are made while people scroll.
import { address, computer } from "./computer.js";
import { copyOf, kept, keptText } from "./keep.js";
import { drawKeepFolder } from "./keep-folder.js";
import { allFilms } from "./library.js";
import { each, find, make, t } from "./page.js";
import { play } from "./player.js";
import { isWatched, placeOf } from "./progress.js";
import { fileName, folderOf, titleOf, titleWithFolders } from "./titles.js";
import { clockText, write } from "./zyre-kit.js";

/** @typedef {import("./computer.js").Film} Film */
/** A film, or a folder with the films `inside`. @typedef {{id: string, film: Film, inside?: Film[]}} Item */

const BATCH = 30; // tiles that are added at a time: more than a screen

/** @type {HTMLInputElement} */
const search = find("#top input");
/** The addresses of kept posters. @type {Map<string, string>} */
const posters = new Map();
/** The number of tiles for each folder, so that "Back" finds its place. @type {Map<string, number>} */
const lengths = new Map();
/** The addresses that have not loaded in each picture. @type {WeakMap<Element, string[]>} */
const failed = new WeakMap();

/** The highest folder that is shown, and the open one. */
let root = "";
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

/** Returns the addresses of a tile's picture, the best first. Earlier versions have no posters of folders.
 * @param {Item} item */
function postersOf({ id, film, inside }) {
  const upTo = (/** @type {Film} */ { name }) => name.slice(id.length).split("/").length - 1;
  const fields = { name: film.name, version: film.size };
  const ofFilm = [
    stored(
      `film ${id}`,
      (inside ?? [film]).map((one) => kept.get(one.id)?.poster),
    ),
    address("preview", fields),
  ];
  if (!inside) return ofFilm;
  const blobs = inside.map((one) => kept.get(one.id)?.folderPosters?.[upTo(one)]);
  return [stored(id, blobs), address("folder_poster", { ...fields, up: upTo(film) }), ...ofFilm];
}

/** Returns the address of the first of some kept posters, if any. @param {string} key @param {(Blob | undefined)[]} blobs */
function stored(key, blobs) {
  const blob = blobs.find(Boolean);
  if (blob && !posters.has(key)) posters.set(key, URL.createObjectURL(blob));
  return posters.get(key);
}

/** Without the computer, the shelf begins at the folder that has all kept films. @param {Film[]} films */
function chooseFolder(films) {
  root = computer.films ? "" : folderOf(films[0]?.name ?? "");
  while (!films.every(({ name }) => name.startsWith(root))) root = folderOf(root);
  const wanted = history.state?.folder ?? "";
  folder = wanted.startsWith(root) && films.some(({ name }) => name.startsWith(wanted)) ? wanted : root;
}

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

/** @param {Film[]} films @returns {Item[]} */
function itemsOf(films) {
  if (words.length) return films.map((film) => ({ id: film.id, film }));
  /** @type {Map<string, Required<Item>>} */
  const folders = new Map();
  const items = [];
  const start = folder.length;
  for (const film of films) {
    const id = film.name.slice(0, film.name.indexOf("/", start) + 1);
    if (!id) items.push({ id: film.id, film });
    else if (folders.has(id)) folders.get(id)?.inside.push(film);
    else folders.set(id, { id, film, inside: [film] });
  }
  return [...folders.values(), ...items];
}

/** @param {string} path */
function openFolder(path) {
  history.pushState({ folder: path }, "");
  drawShelf();
  scrollTo(0, 0);
}

/** @param {Item} item */
function makeTile(item) {
  const { id, film, inside } = item;
  const picture = make("img", { loading: "lazy", alt: "" });
  picture.onload = () => button.classList.toggle("upright", picture.naturalHeight > picture.naturalWidth);
  picture.onerror = () => {
    failed.set(picture, [...(failed.get(picture) ?? []), picture.getAttribute("src") ?? ""]);
    drawPoster(picture, item);
  };
  const onclick = () => (inside ? openFolder(id) : play(film));
  const button = make(
    "button",
    { className: inside ? "tile folder" : "tile", title: inside ? "" : fileName(film.name), onclick },
    make("span", { className: "poster", ariaHidden: "true" }, picture, make("i")),
    make("b", {}, make("bdi")),
    make("small", { className: "soft" }),
  );
  return make("li", {}, button);
}

/** Returns the lines below a title. @param {Item} item */
function notesOf({ film, inside }) {
  if (inside) {
    const watched = inside.filter(isWatched).length;
    const copies = inside.filter(copyOf).length;
    const films = t("films", { count: inside.length });
    return [watched ? t("films-watched", { films, watched }) : films, copies && t("kept-count", { kept: copies })];
  }
  const { second } = placeOf(film);
  return [isWatched(film) ? t("watched") : second && t("go-on", { time: clockText(second) }), keptText(film)];
}

/** @param {HTMLImageElement} picture @param {Item} item */
function drawPoster(picture, item) {
  const src = postersOf(item).find((one) => one && !failed.get(picture)?.includes(one));
  picture.hidden = !src;
  if (src && picture.getAttribute("src") !== src) picture.src = src;
}

/** @param {HTMLElement} tile @param {Item} item */
function drawTile(tile, item) {
  const path = item.inside ? item.id : item.film.name;
  write(tile.querySelector("bdi"), words.length ? titleWithFolders(path) : titleOf(path));
  drawPoster(tile.getElementsByTagName("img")[0], item);
  const place = placeOf(item.film);
  const percent = item.inside ? 0 : (100 * place.second) / (place.length || 1);
  tile.querySelector("i")?.style.setProperty("width", `${percent}%`);
  tile.classList.toggle("watched", (item.inside ?? [item.film]).every(isWatched));
  write(tile.querySelector("small"), notesOf(item).filter(Boolean).join("\n"));
}

export function drawShelf() {
  const films = allFilms();
  chooseFolder(films);
  const shown = words.length ? matching(films, words) : films.filter(({ name }) => name.startsWith(folder));
  const items = itemsOf(shown);
  each(find("#shelf"), items.slice(0, length()), makeTile, drawTile);
  drawKeepFolder(shown);
  find("#more").hidden = items.length <= length();
  find("#top").hidden = !films.length;
  find("#up").hidden = folder === root;
  find("#place").hidden = !root || folder !== root;
  find("#empty").hidden = !(computer.films || films.length) || items.length > 0;
  write(find("#up"), t("up", { folder: titleWithFolders(folder) }));
  write(find("#place"), titleWithFolders(root));
  write(find("#count"), films.length ? t("films", { count: films.length }) : "");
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
find("#up").onclick = () => history.back();
for (const type of ["input", "compositionend"]) search.addEventListener(type, onSearch);
