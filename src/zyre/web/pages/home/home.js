// The home page: the tiles of all pages, under headings that say what people want to do.
import { each, enter, explain, find, format, make, remembered, t } from "./page.js";
import { addKeyOnClick, borrowTexts, realHash, showCodes, sleep, write } from "./zyre-kit.js";

/**
 * @typedef {object} Tile
 * @property {string} name
 * @property {string} title
 * @property {string} about
 * @property {string} icon
 * @property {string} status A few words, such as "9 votes".
 * @property {string} [heading] Tiles that an earlier version has stored have none.
 * @property {"zyre" | "host"} [author]
 * @property {string} [obstacle] The reason why the page cannot do its job.
 */

const STORED_TILES = "zyre-tiles";
const SECONDS_BETWEEN_UPDATES = 2;
/** Milliseconds after its question for which a status is shown. "camera is live" must not outlast its computer. */
const STATUS_LASTS = 8000;
/** The parts of the inbox's status that are translated. Its page says where the copies are. */
const OF_INBOX = /\d[\d,]* (photo|video|file)s?\b|waiting for a cable$/g;
let expiry = 0;
/** @type {Tile[]} */
let drawn = [];
/** The pages that were asked for their texts in the present language. @type {Set<string>} */
const asked = new Set();

/** The many obstacles of inbox and door are only in the catalogues of those pages. @param {Tile} tile */
function obstacleOf({ name, obstacle }) {
  const text = explain(obstacle);
  if (!text || text !== obstacle) return text;
  if (!asked.has(name)) {
    asked.add(name);
    borrowTexts(new URL(`${encodeURIComponent(name)}/`, location.href)).then(
      () => draw(drawn),
      () => asked.delete(name),
    );
  }
  return t("see-page");
}

/** Tiles arrive in the English of the terminal. The texts of a host's own page stay as they are. @param {Tile} tile */
function inOwnLanguage(tile) {
  if (tile.author === "host" || format.language === "en") return tile;
  const parts = tile.name === "inbox" ? (tile.status.match(OF_INBOX) ?? []) : tile.status.split(", ");
  return {
    ...tile,
    title: explain(tile.title),
    about: explain(tile.about),
    status: parts.map(explain).join(t("comma")),
    obstacle: obstacleOf(tile),
  };
}

/** @param {Tile} tile */
function makeTile({ icon, author }) {
  const link = make(
    "a",
    {},
    make("i", { ariaHidden: true }, icon),
    make("div", {}, make("b", { dir: "auto" }), make("small", { dir: "auto" })),
    make("span", { className: "soft", dir: "auto" }),
  );
  if (author !== "zyre") addKeyOnClick(link);
  return make("li", {}, link);
}

/**
 * @param {HTMLElement} item
 * @param {Tile} tile
 */
function updateTile(item, { name, title, about, status, obstacle }) {
  item.querySelector("a")?.setAttribute("href", `${encodeURIComponent(name)}/${location.hash}`);
  write(item.querySelector("b"), title);
  item.classList.toggle("hindered", Boolean(obstacle));
  write(item.querySelector("small"), obstacle ? t("not-ready") : status);
  write(item.querySelector("span"), obstacle || about);
}

/** @param {Tile[]} tiles */
function draw(tiles) {
  const items = tiles.map((tile) => ({ heading: "Pages", ...inOwnLanguage(tile), id: tile.name }));
  drawn = tiles;
  each(
    find("#tiles"),
    new Set(items.map(({ heading }) => heading)),
    () => make("section", {}, make("h2"), make("ul", { className: "card" })),
    (section, heading) => {
      write(section.children[0], explain(heading));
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

addEventListener("zyre-language", () => {
  asked.clear();
  draw(drawn);
});
const joining = enter({ asks: false, crowd: true });
if (navigator.serviceWorker?.controller) drawStoredTiles();
follow(await joining);
remembered("zyre-home", location.href.split("#")[0] + realHash());
showCodes(find("aside"));
