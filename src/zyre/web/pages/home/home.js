// The home page: the tiles of all pages, under headings that say what people want to do.
import { each, enter, find, make, remembered } from "./page.js";
import { showCodes, sleep, write } from "./zyre-kit.js";

/**
 * @typedef {object} Tile
 * @property {string} name
 * @property {string} title
 * @property {string} about
 * @property {string} icon
 * @property {string} status A few words, such as "9 votes".
 * @property {string} [heading] Tiles that an earlier version has stored have none.
 * @property {string} [obstacle] The reason why the page cannot do its job.
 */

const STORED_TILES = "zyre-tiles";
const SECONDS_BETWEEN_UPDATES = 2;
/** Milliseconds after its question for which a status is shown. "camera is live" must not outlast its computer. */
const STATUS_LASTS = 8000;
let expiry = 0;

/** @param {Tile} tile */
function makeTile({ name, title, icon }) {
  const link = make(
    "a",
    { href: `${encodeURIComponent(name)}/${location.hash}` },
    make("i", { ariaHidden: true }, icon),
    make("b", { dir: "auto" }, title),
    make("small", { className: "line" }),
    make("span", { className: "soft", dir: "auto" }),
  );
  return make("li", {}, link);
}

/**
 * @param {HTMLElement} item
 * @param {Tile} tile
 */
function updateTile(item, { about, status, obstacle }) {
  item.classList.toggle("hindered", Boolean(obstacle));
  write(item.querySelector("small"), obstacle ? "Not ready" : status);
  write(item.querySelector("span"), obstacle || about);
}

/** @param {Tile[]} tiles */
function draw(tiles) {
  const items = tiles.map((tile) => ({ heading: "Pages", ...tile, id: tile.name }));
  each(
    find("#tiles"),
    new Set(items.map(({ heading }) => heading)),
    (heading) => make("section", {}, make("h2", {}, heading), make("ul", { className: "card" })),
    (section, heading) => {
      const below = items.filter((item) => item.heading === heading);
      each(section.children[1], below, makeTile, updateTile);
    },
  );
}

/** Without its computer, the page of a household still leads to the films on a tablet. */
function drawStoredTiles() {
  try {
    draw(JSON.parse(remembered(STORED_TILES)));
  } catch {
    return; // none are stored
  }
  find("#room").hidden = false;
  find("#room").classList.add("stays");
}

/** @param {import("./zyre.js").Room} room */
async function update(room) {
  const end = Date.now() + STATUS_LASTS;
  /** @type {Tile[]} */
  const tiles = await room.call("tiles");
  draw(tiles);
  clearTimeout(expiry);
  expiry = window.setTimeout(() => draw(tiles.map((tile) => ({ ...tile, status: "" }))), end - Date.now());
  remembered(STORED_TILES, JSON.stringify(tiles.map((tile) => ({ ...tile, status: "", obstacle: "" }))));
}

/** @param {import("./zyre.js").Room} room */
async function follow(room) {
  while (true) {
    const isWanted = !document.hidden || !find("#tiles").children.length;
    if (isWanted) await update(room).catch(() => {}); // the header says that the connection is lost
    await sleep(SECONDS_BETWEEN_UPDATES);
  }
}

const joining = enter({ asks: false, crowd: true });
if (navigator.serviceWorker?.controller) drawStoredTiles();
follow(await joining);
remembered("zyre-home", location.href);
showCodes(find("aside"));
