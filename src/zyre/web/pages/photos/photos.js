// The wall of photos: connects its parts.
import { offerAdding } from "./adding.js";
import { Bylines } from "./bylines.js";
import { Hearts } from "./hearts.js";
import { Order } from "./order.js";
import { enter, find, t } from "./page.js";
import { Selection } from "./selection.js";
import { Times } from "./times.js";
import { Viewer } from "./viewer.js";
import { Wall } from "./wall.js";
import { isTV } from "./zyre-devices.js";
import { isCalm, isStage, showCodes, sleep, stage, steady, trying, useStage, write } from "./zyre-kit.js";
import { photosOf } from "./zyre-previews.js";
import { reported } from "./zyre-safari.js";
import { inAddress } from "./zyre-values.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */
/**
 * @typedef {{hasHearts: boolean, count?: number, since?: number, first?: Photo[],
 *   hasAllTimes?: boolean}} About
 */

/** Milliseconds for which changes are collected before the wall is drawn. */
const COLLECT = 30;
/** Longest time in seconds for which the list of a large folder waits for the pictures of the first screen. */
const HEAD_START = 2;

useStage({ scrolls: true });
const room = /** @type {import("./zyre.js").Room & {download: string}} */ (await enter({ asks: false, crowd: true }));
const [state, about] = await reported(Promise.all([room.state(), /** @type {Promise<About>} */ (room.call("about"))]));
const times = new Times(room, about.first ?? [], about.hasAllTimes ?? false, planDraw);
const hearts = new Hearts(room, state.map("hearts"), times, about.hasHearts, draw);
const order = new Order(hearts, times, about.since ?? 0, () => draw(true));
const bylines = new Bylines(room, state, times);
const viewer = new Viewer(room, hearts, bylines, times, focusTile, expectChange);
const selection = new Selection(allPhotos, () => wall.draw());
const wall = new Wall(room, hearts, times, selection, (name) => viewer.show(name));
const arrange = steady(draw);

/** The top of the wall, until the whole list is there. */
let first = about.first?.map((file) => ({ ...file, id: file.name, url: room.download + inAddress(file.name) }));
let plannedDraw = 0;
/** @type {{name: string, isListed: boolean} | undefined} this guest's own change, for which tiles move at once */
let expected;
/** @type {import("./slide-show.js").SlideShow | undefined} */
let slideShow;

const listed = () => first ?? times.known(photosOf(room));
const isWholeList = () => !first && times.isComplete;

async function allPhotos() {
  await room.files.loaded;
  await times.fetch(photosOf(room));
  return times.known(photosOf(room));
}

/** @param {string} name */
function focusTile(name) {
  wall.reveal([name])?.focus({ preventScroll: true });
}

/** @param {string} name @param {boolean} isListed */
function expectChange(name, isListed = true) {
  expected = { name, isListed };
  planDraw();
}

/** With `isForced`, tiles take their places although people touch the page. */
function draw(isForced = false) {
  hearts.update();
  bylines.update();
  const sorted = order.sort(listed());
  const isExpected = sorted.some(({ name }) => name === expected?.name) === expected?.isListed;
  const isHeld = !isForced && !isExpected && !isCalm() && !wall.isEmpty;
  /** @type {Photo[]} */
  const shown = arrange(sorted, !isHeld);
  const count = (first && about.count) || sorted.length;
  if (isExpected) expected = undefined;
  find("#empty").hidden = shown.length > 0;
  find("#room").classList.toggle("is-empty", !shown.length);
  for (const control of ["#play", "#select", "#all"]) find(control).hidden = !shown.length;
  find("#orders").hidden = !shown.length || !hearts.isOffered;
  find("#trash").hidden = !room.page?.isHost && !bylines.hasAdded;
  find("#all").href = room.address("all");
  write(find("#count"), t("pictures", { count }));
  selection.update(sorted, count);
  wall.update(shown, { count, isHeld, hasDays: !order.isBestFirst });
  viewer.update(sorted);
  if (slideShow?.isOpen) slideShow.update(order.sort(sorted, true), isWholeList());
}

function planDraw() {
  if (plannedDraw) return;
  plannedDraw = setTimeout(() => {
    plannedDraw = 0;
    draw();
  }, COLLECT);
}

/** Most guests never start the show, so its code is loaded only now. */
async function startSlideShow() {
  const { SlideShow } = await import("./slide-show.js");
  slideShow ??= new SlideShow(room, bylines);
  slideShow.start(order.sort(listed(), true), isWholeList());
}

async function openTrash() {
  const { showRemovedPhotos } = await import("./zyre-removed-photos.js");
  const texts = { title: t("trash"), restore: t("trash-restore"), version: t("trash-version") };
  await showRemovedPhotos(room, { ...texts, kept: t("trash-kept"), empty: t("trash-empty") }, expectChange);
}

/** On a stage, all controls stand below the QR code, and the ZIP is offered only after "Select". A TV has no files. */
function placeControls() {
  const bars = [find("#add"), find("#selecting")];
  if (isStage()) {
    find("#controls").append(find("#views"), ...bars);
  } else {
    find("#pictures").prepend(find("#views"));
    find("#room").after(...bars);
  }
  bars[isStage() ? 1 : 0].append(find("#all"));
  document.body.classList.toggle("on-tv", isTV());
}

offerAdding(room, async (names) => {
  await times.fetch(photosOf(room));
  draw(true);
  if (!order.isBestFirst) wall.reveal(names);
});
find("#play").onclick = trying(startSlideShow);
find("#trash").onclick = trying(openTrash);
stage.addEventListener("change", placeControls);
placeControls();
showCodes(find("aside"));
if (first && first.length < (about.count ?? 0)) {
  draw(true);
  await Promise.race([wall.loaded(), sleep(HEAD_START)]);
}
await reported(room.files.loaded);
await times.fetch(photosOf(room));
first = undefined;
draw(true);
room.subscribe(planDraw);
addEventListener("zyre-language", planDraw);
