// The wall of photos: connects its parts.
import { offerAdding } from "./adding.js";
import { Bylines } from "./bylines.js";
import { Hearts } from "./hearts.js";
import { Order } from "./order.js";
import { enter, find, t } from "./page.js";
import { Selection } from "./selection.js";
import { SlideShow } from "./slide-show.js";
import { Viewer } from "./viewer.js";
import { Wall } from "./wall.js";
import { showCodes, sleep, steady, write } from "./zyre-kit.js";
import { photosOf } from "./zyre-previews.js";
import { reported } from "./zyre-safari.js";
import { inAddress } from "./zyre-values.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */
/** @typedef {{hasHearts: boolean, own: string[], count?: number, since?: number, first?: Photo[]}} About */

/** Milliseconds for which changes are collected before the wall is drawn. */
const COLLECT = 30;
/** Longest time in seconds for which the list of a large folder waits for the pictures of the first screen. */
const HEAD_START = 2;

const room = /** @type {import("./zyre.js").Room & {download: string}} */ (await enter({ asks: false, crowd: true }));
const [state, about] = await reported(Promise.all([room.state(), /** @type {Promise<About>} */ (room.call("about"))]));
const own = new Set(about.own);
const hearts = new Hearts(room, state.map("hearts"), about.hasHearts, draw);
const order = new Order(hearts, about.since ?? 0, () => draw(true));
const bylines = new Bylines(room, state);
const viewer = new Viewer(room, hearts, bylines, own);
const selection = new Selection(room, () => wall.draw());
const slideShow = new SlideShow(room, bylines);
const wall = new Wall(room, hearts, bylines, selection, (name) => viewer.show(name));
const arrange = steady(draw);

/** The top of the wall, until the whole list is there. */
let first = about.first?.map((file) => ({ ...file, id: file.name, url: room.download + inAddress(file.name) }));
let plannedDraw = 0;

/** With `isForced`, tiles take their places although people touch the page. */
function draw(isForced = false) {
  hearts.update();
  bylines.update();
  const sorted = order.sort(first ?? photosOf(room));
  /** @type {Photo[]} */
  const shown = arrange(sorted, isForced);
  const present = shown.filter(({ isGone }) => !isGone);
  const count = (first && about.count) || sorted.length;
  find("#empty").hidden = shown.length > 0;
  for (const control of ["#views", "#select", "#all"]) find(control).hidden = !shown.length;
  find("#all").href = room.address("all");
  write(find("#count"), t("pictures", { count }));
  selection.update(present, count);
  wall.update(shown, count);
  viewer.update(present);
  slideShow.update(sorted, !first);
}

function planDraw() {
  if (plannedDraw) return;
  plannedDraw = setTimeout(() => {
    plannedDraw = 0;
    draw();
  }, COLLECT);
}

offerAdding(room, own, () => {
  if (!order.isBestFirst) scrollTo(0, 0);
  draw(true);
});
showCodes(find("aside"));
if (first && first.length < (about.count ?? 0)) {
  draw(true);
  await Promise.race([wall.loaded(), sleep(HEAD_START)]);
}
await reported(room.files.loaded);
first = undefined;
draw(true);
room.subscribe(planDraw);
addEventListener("zyre-language", planDraw);
