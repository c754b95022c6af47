// The tile of a film or folder: its poster, its title and its state.
import { address } from "./computer.js";
import { copyOf, kept, keptText } from "./keep.js";
import { countedIn } from "./layout.js";
import { make, t } from "./page.js";
import { isBegun, isWatched, placeOf } from "./progress.js";
import { fileName, writeTitle } from "./titles.js";
import { clockText, write } from "./zyre-kit.js";

/** @typedef {import("./computer.js").Film} Film */
/** @typedef {import("./layout.js").Item} Item */

/** The addresses of kept posters. @type {Map<string, string>} */
const posters = new Map();
/** The addresses that have not loaded in each picture. @type {WeakMap<Element, string[]>} */
const failed = new WeakMap();

/** Returns the addresses of a tile's picture, the best first.
 * @param {Item} item @param {string} [folder] the folder whose poster the tile prefers */
function postersOf({ id, film, inside = [film] }, folder) {
  const fields = { name: film.name, version: film.size };
  const own = [film, ...inside].map((one) => kept.get(one.id)?.poster);
  const ofFilm = [stored(`film ${id}`, own), address("preview", fields)];
  if (!folder) return ofFilm;
  const upTo = (/** @type {Film} */ { name }) => name.slice(folder.length).split("/").length - 1;
  const blobs = [film, ...inside].map((one) => kept.get(one.id)?.folderPosters?.[upTo(one)]);
  return [stored(id, blobs), address("folder_poster", { ...fields, up: upTo(film) }), ...ofFilm];
}

/** Returns the address of the first of some kept posters, if any. @param {string} key @param {(Blob | undefined)[]} blobs */
function stored(key, blobs) {
  const blob = blobs.find(Boolean);
  if (blob && !posters.has(key)) posters.set(key, URL.createObjectURL(blob));
  return posters.get(key);
}

/** @param {HTMLImageElement} picture @param {(string | undefined)[]} addresses */
function drawPoster(picture, addresses) {
  const src = addresses.find((one) => one && !failed.get(picture)?.includes(one));
  picture.hidden = !src;
  picture.onerror = () => {
    failed.set(picture, [...(failed.get(picture) ?? []), src ?? ""]);
    drawPoster(picture, addresses);
  };
  if (src && picture.getAttribute("src") !== src) picture.src = src;
}

/** Returns "3 films", "4 episodes", or both. @param {{counted: Film[], episodes: number}} content */
export function countText({ counted, episodes }) {
  const texts = {
    films: t("films", { count: counted.length - episodes }),
    episodes: t("episodes", { count: episodes }),
  };
  if (!episodes) return texts.films;
  return episodes === counted.length ? texts.episodes : t("films-episodes", texts);
}

/** Returns the lines below a title. @param {Item} item */
function notesOf({ id, film, inside = [], isFolder }) {
  if (isFolder) {
    const content = countedIn(inside, id);
    const watched = content.counted.filter(isWatched).length;
    const copies = inside.filter(copyOf).length;
    const all = countText(content);
    const progress = content.episodes
      ? t("episodes-watched", { episodes: all, watched })
      : t("films-watched", { films: all, watched });
    return [watched ? progress : all, copies && t("kept-count", { kept: copies })];
  }
  const place = isBegun(film) && t("go-on", { time: clockText(placeOf(film).second) });
  return [place || (isWatched(film) && t("watched")), keptText(film)];
}

export function makeTile() {
  const picture = make("img", { loading: "lazy", alt: "" });
  const poster = make("span", { className: "poster", "data-icon": "film", ariaHidden: "true" }, picture, make("i"));
  return make("li", {}, make("button", { className: "tile" }, poster, make("b"), make("small", { className: "soft" })));
}

/** @param {HTMLElement} tile its button @param {Item} item @param {string} title @param {string} [posterFolder] */
export function drawTile(tile, item, title, posterFolder) {
  const { film, inside = [], isFolder = false } = item;
  const { second, length } = placeOf(film);
  const hasBar = !isFolder && isBegun(film);
  tile.title = isFolder ? "" : fileName(film.name);
  tile.classList.toggle("folder", isFolder);
  tile.classList.toggle("begun", hasBar);
  tile.classList.toggle("watched", isFolder ? inside.every(isWatched) : !hasBar && isWatched(film));
  tile.style.setProperty("--part", `${(100 * second) / (length || 1)}%`);
  writeTitle(tile.getElementsByTagName("b")[0], title);
  drawPoster(tile.getElementsByTagName("img")[0], postersOf(item, posterFolder));
  write(tile.querySelector("small"), notesOf(item).filter(Boolean).join("\n"));
}
