// The home page: the tiles of all pages, under headings that say what people want to do.
import { each, enter, explain, find, format, make, remembered, t } from "./page.js";
import { addKeyOnClick, borrowTexts, isStage, realHash, showCodes, sleep, stage, useStage, write } from "./zyre-kit.js";

/**
 * @typedef {object} Tile
 * @property {string} name
 * @property {string} title
 * @property {string} about
 * @property {string} icon An emoji.
 * @property {string} status A few words, such as "9 votes".
 * @property {string} [heading] Tiles that an earlier version has stored have none.
 * @property {"zyre" | "host"} [author]
 * @property {string} [obstacle] The reason why the page cannot do its job.
 * @property {string} [hint] A limit of a page that works.
 */

const STORED_TILES = "zyre-tiles";
/** Up to this number, a stage shows larger tiles. */
const FEW_TILES = 6;
const SECONDS_BETWEEN_UPDATES = 2;
/** Milliseconds after its question for which a status is shown. "camera is live" must not outlast its computer. */
const STATUS_LASTS = 8000;
/** The parts of the inbox's status that are translated. Its page says where the copies are. */
const OF_INBOX = /\d[\d,]* (photo|video|file)s?\b|waiting for a cable$/g;
/** The icon and the hue of each ready page. @type {Record<string, [string, number]>} */
const LOOKS = {
  photos: ["images", 335],
  review: ["camera", 20],
  inbox: ["inbox", 205],
  films: ["film", 355],
  music: ["music", 270],
  game: ["palette", 150],
  vote: ["vote", 222],
  chat: ["message-circle", 172],
  notes: ["notebook-pen", 34],
  talk: ["presentation", 300],
  camera: ["video", 192],
  door: ["door-open", 12],
  map: ["network", 248],
};
/** The emoji that tiles.py sends for a page that names none. */
const NO_EMOJI = "\u{1f4c4}";
let expiry = 0;
/** @type {Tile[]} */
let drawn = [];
/** The pages that were asked for their texts in the present language. @type {Set<string>} */
const asked = new Set();

/** The many obstacles of inbox and door are only in the catalogues of those pages.
 * @param {string} name @param {string} [obstacle] */
function obstacleOf(name, obstacle) {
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
    obstacle: obstacleOf(tile.name, tile.obstacle),
    hint: obstacleOf(tile.name, tile.hint),
  };
}

/** @param {Tile} tile */
function makeTile({ author }) {
  const link = make(
    "a",
    {},
    make("i", { ariaHidden: true }),
    make("div", {}, make("b", { dir: "auto" }), make("small", { dir: "auto" })),
    make("span", { className: "soft", dir: "auto" }),
  );
  if (author !== "zyre") addKeyOnClick(link);
  return make("li", {}, link);
}

/** A host's own page keeps its emoji, and so does a page that we don't know.
 * @param {HTMLElement} item @param {Tile} tile */
function drawIcon(item, { name, icon, author }) {
  const [drawing, hue] = (author === "zyre" && LOOKS[name]) || (icon === NO_EMOJI ? ["file"] : []);
  const place = /** @type {HTMLElement} */ (item.querySelector("i"));
  if (drawing) place.dataset.icon = drawing;
  else delete place.dataset.icon;
  write(place, drawing ? "" : icon);
  item.style.setProperty("--hue", `${hue ?? ""}`);
}

/**
 * @param {HTMLElement} item
 * @param {Tile} tile
 */
function updateTile(item, tile) {
  const { name, title, about, status, obstacle, hint } = tile;
  drawIcon(item, tile);
  item.querySelector("a")?.setAttribute("href", `${encodeURIComponent(name)}/${location.hash}`);
  write(item.querySelector("b"), title);
  item.classList.toggle("hindered", Boolean(obstacle));
  write(item.querySelector("small"), obstacle ? "" : status);
  write(item.querySelector("span"), obstacle || hint || about);
}

/** @param {Tile[]} tiles */
function draw(tiles) {
  const all = tiles.map((tile) => ({ heading: "Pages", ...inOwnLanguage(tile), id: tile.name }));
  const hindered = all.filter(({ obstacle }) => obstacle).map((item) => ({ ...item, heading: t("not-ready") }));
  const items = [...all.filter(({ obstacle }) => !obstacle), ...hindered];
  drawn = tiles;
  find("#room").classList.toggle("few", tiles.length <= FEW_TILES);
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
  remembered(STORED_TILES, JSON.stringify(tiles.map((tile) => ({ ...tile, status: "", obstacle: "", hint: "" }))));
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
// Only a stage loads stage.js and its style. That fails if the computer is away.
const loadStage = () => isStage() && import("./stage.js").catch(() => {});
stage.addEventListener("change", loadStage);
useStage({ scrolls: true });
await loadStage();
const joining = enter({ asks: false, crowd: true });
if (navigator.serviceWorker?.controller) drawStoredTiles();
follow(await joining);
remembered("zyre-home", location.href.split("#")[0] + realHash());
showCodes(find("aside"));
