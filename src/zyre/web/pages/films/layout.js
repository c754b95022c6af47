// Arranges films as Plex, Jellyfin and Kodi do, so that no folder costs a step without offering a choice.
import { copyOf } from "./keep.js";
import { begunOf, isWatched } from "./progress.js";
import { fileName, folderOf, isEpisode, isOfSeries, isSeason, PART, plainTitle } from "./titles.js";

/** @typedef {import("./computer.js").Film} Film */
/**
 * A tile. It plays `film`, unless it `isFolder`. If it stands for a folder, `id` is the path, with the films `inside`.
 * @typedef {{id: string, film: Film, inside?: Film[], isFolder?: boolean}} Item
 */

const EXTRA_FILE = /(^|[._-]| - )(trailer|teaser|sample|featurette|behindthescenes|deleted(scene)?) ?\d*\.\w+$/i;
const EXTRAS = /^(extras?|bonus|featurettes|trailers?|samples?|specials|season 0+|behind the scenes|deleted scenes)\//i;
/** These are also ordinary names of folders and files, so they count only within a title that has its year. */
const MAYBE_EXTRAS =
  /\(\d{4}\)[^/]*\/((interviews|scenes|shorts|clips|other)\/|.*\S-(interview|scene|short|clip|other|extra)\d*\.\w+$)/i;

/** Whether a film is only a bonus within a folder. @param {Film} film @param {string} folder */
const isExtra = ({ name }, folder) =>
  EXTRA_FILE.test(fileName(name)) ||
  MAYBE_EXTRAS.test(name.slice(folderOf(folder).length)) ||
  EXTRAS.test(name.slice(folder.length));

/** @param {Film[]} films @param {string} folder */
function withoutExtras(films, folder) {
  const main = films.filter((film) => !isExtra(film, folder));
  return main.length ? main : films;
}

/** Returns the films that the label of a folder counts, and how many of them are episodes. The extras of a series are
 * left out. @param {Film[]} films @param {string} folder */
export function countedIn(films, folder) {
  const main = withoutExtras(films, folder);
  const episodes = main.filter(({ name }) => isOfSeries(name)).length;
  return { counted: episodes === main.length ? main : films, episodes };
}

/** Returns the deepest folder that has all the films, apart from extras. @param {Film[]} films @param {string} folder
 * @returns {string} */
function innermost(films, folder) {
  const main = withoutExtras(films, folder);
  const inner = subfolderOf(main[0], folder);
  return inner && main.every(({ name }) => name.startsWith(inner)) ? innermost(main, inner) : folder;
}

/** @param {Film | undefined} film @param {string} folder */
const subfolderOf = (film, folder) => film?.name.slice(0, film.name.indexOf("/", folder.length) + 1) ?? "";

/** Returns the film that a folder stands for, if its other files are only versions, parts or extras of that film.
 * @param {Film[]} films @param {string} folder @returns {Film | undefined} */
function onlyFilmOf(films, folder) {
  const main = withoutExtras(films, folder);
  if (main.length < 2) return main[0];
  const inner = subfolderOf(main[0], folder);
  if (inner && main.every(({ name }) => name.startsWith(inner))) return onlyFilmOf(main, inner);
  const title = plainTitle(main[0].name);
  const isNamedAfterFilm = folder && [title, title.split(" ")[0]].includes(plainTitle(folder));
  if (!isNamedAfterFilm || main.some(({ name }) => isEpisode(name) || plainTitle(name) !== title)) return undefined;
  const [begun] = begunOf(main);
  if (main.every(({ name }) => PART.test(name))) return begun ?? main.find((part) => !isWatched(part)) ?? main[0];
  const bySize = [...main].sort((one, other) => one.size - other.size); // the smallest is the likeliest to play at once
  return begun ?? bySize.find(copyOf) ?? bySize.find(isWatched) ?? bySize[0];
}

/** Returns the tiles of a folder: subfolders, films, and then extras. @param {Film[]} films @param {string} folder */
export function itemsOf(films, folder) {
  // A library with a single film still shows its poster, and not the files in its folder.
  const inner = folder || !onlyFilmOf(films, folder) ? innermost(films, folder) : folder;
  /** @type {Map<string, Film[]>} */
  const groups = new Map();
  for (const film of films) {
    let parent = inner;
    while (!film.name.startsWith(parent)) parent = folderOf(parent);
    const id = subfolderOf(film, parent) || film.id;
    if (!groups.get(id)?.push(film)) groups.set(id, [film]);
  }
  /** @type {Item[]} */
  const items = [...groups].map(([id, inside]) => {
    if (!id.endsWith("/")) return { id, film: inside[0] };
    const film = onlyFilmOf(inside, id);
    return { id, film: film ?? withoutExtras(inside, id)[0], inside, isFolder: !film };
  });
  /** @param {Item} item */
  const rank = ({ id, film, isFolder }) => (isExtra(film, folderOf(id)) ? 2 : Number(!isFolder));
  return { items: items.sort((one, other) => rank(one) - rank(other)), inner };
}

/** Returns the folder of a film, or that of its series if it lies in a season. @param {Film} film */
export const homeOf = ({ name }) => (isSeason(folderOf(name)) ? folderOf(folderOf(name)) : folderOf(name));

/** Returns the folder with the extras, parts or other versions of a film, if it has any.
 * @param {Film} film @param {Film[]} films */
export function folderWithMore(film, films) {
  let found = "";
  let count = 1;
  for (let folder = folderOf(film.name); folder; folder = folderOf(folder)) {
    const inside = films.filter(({ name }) => name.startsWith(folder));
    if (inside.length > count && onlyFilmOf(inside, folder)) [found, count] = [folder, inside.length];
  }
  return found;
}

/** Returns the next episode or part, also in the next season. @param {Film} film @param {Film[]} films in order */
export function filmAfter(film, films) {
  const home = homeOf(film);
  const siblings = films.filter((other) => homeOf(other) === home && isExtra(other, home) === isExtra(film, home));
  if (home && onlyFilmOf(siblings, home) && !PART.test(film.name)) return undefined; // the others are versions
  const index = siblings.findIndex(({ id }) => id === film.id);
  return index < 0 ? undefined : siblings[index + 1];
}
