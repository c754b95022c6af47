// Shows the chosen photo with its stars and tools, and follows the camera.
import { offerAdding } from "./adding.js";
import { CropFrame } from "./crop-frame.js";
import { offerOriginals } from "./originals.js";
import { each, enter, find, format, make, t, translated } from "./page.js";
import { actsOn, hasSettled, isCalm, onSwipe, steady, toast, trying, write } from "./zyre-kit.js";
import { photosOf, previewOf, whyUnseen } from "./zyre-previews.js";
import { reported } from "./zyre-safari.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */
/** @typedef {{stars: number, hasOriginal?: boolean, isRejected?: boolean}} Marks */

const room = await enter({ asks: false });
const [state, files] = await reported(Promise.all([room.state(), room.files.loaded]));
/** @type {HTMLImageElement} */
const picture = find("#picture img");
const frame = new CropFrame((box) => useTool("crop", { box }));
const arrange = steady(draw);
const starButtons = [1, 2, 3, 4, 5].map((stars) =>
  translated(make("button", { onclick: () => rate(stars) }), "star-count", { count: stars }, "aria-label"),
);
const tools = ["#turn", "#crop", "#revert", "#delete", "#apply", "#cancel"].map((id) => find(id));

let chosen = "";
/** A photo that was added or brought back, and is chosen when it is listed. */
let awaited = "";
/** Whether each new photo is shown. */
let follows = true;
/** Whether people have chosen the present photo themselves. Then their keys need not wait. */
let isAimed = false;
/** Whether the picture of a new photo is loading. */
let isPreloading = false;
/** @type {number[]} the version of the file that the screen shows, or showed when the crop frame was opened */
let version = [];

/** @param {string} name @returns {Marks} */
const marksOf = (name) => (Object.hasOwn(state.data, name) ? state.data[name] : { stars: 0 });
/** @param {string} name */
const photoOf = (name) => photosOf(room).find((photo) => photo.name === name);
/** @param {number} step @returns {string | undefined} */
const neighbour = (step) => files.data[files.data.findIndex(({ name }) => name === chosen) + step]?.name;

/** Leaves out the folder, unless another one has a photo of that name, as with two cameras. @param {string} path */
function shortName(path) {
  const own = path.slice(path.lastIndexOf("/") + 1);
  return files.data.some(({ name }) => name !== path && `/${name}`.endsWith(`/${own}`)) ? path : own;
}

/** @param {string} name */
function choose(name, isByUser = false) {
  chosen = name;
  isAimed = isByUser;
  awaited = "";
  follows = name === files.data.at(-1)?.name;
  frame.close();
  draw();
  find("#strip [aria-current=true]")?.scrollIntoView({ inline: "nearest", block: "nearest" });
}

/** @param {string} name */
function chooseWhenListed(name) {
  awaited = name;
  draw();
}

/** @param {number} step 1 for the photo to the right */
function turn(step) {
  const next = neighbour(format.isRightToLeft ? -step : step);
  if (next && !frame.isOpen) choose(next, true);
}

const mayFollow = () => follows && isCalm() && !frame.isOpen && !find("dialog[open]");

/**
 * Shows a new photo once its picture is there. Otherwise the buttons would act on it while people still see the old one.
 * @param {Photo} photo
 */
function follow(photo) {
  if (isPreloading) return;
  isPreloading = true;
  const onload = () => {
    isPreloading = false;
    if (!mayFollow() || !photoOf(photo.name)) return draw();
    choose(photo.name);
    follows = true; // the camera may have added another one
    draw();
  };
  make("img", { onload, onerror: onload, src: previewOf(room, photo, true) });
}

function draw() {
  const photo = photoOf(chosen);
  const last = photosOf(room).at(-1);
  if (photoOf(awaited)) return choose(awaited);
  if (last && !photo) return choose(last.name);
  if (last && chosen !== last.name && mayFollow()) follow(last);
  find("#empty").hidden = Boolean(photo);
  find("#work").hidden = !photo;
  each(find("#strip"), arrange(files.data), makeTile, drawTile);
  if (photo) drawPhoto(photo);
  drawUnshown(state.data["/unshown"] ?? []);
}

/** @param {string[]} names */
function drawUnshown(names) {
  find("#unshown").hidden = !names.length;
  write(find("#unshown summary"), t("unshown", { names: names.join(", ") }));
}

/** @param {Photo} photo */
function makeTile({ name }) {
  const small = make("img", { loading: "lazy", alt: name });
  return make("li", {}, make("button", { onclick: () => choose(name, true) }, small, make("span")));
}

/** @param {HTMLElement} tile @param {Photo} photo */
function drawTile(tile, photo) {
  const button = tile.children[0];
  const [small, label] = Array.from(button.children);
  const { stars, isRejected } = marksOf(photo.name);
  const source = previewOf(room, photo);
  if (small.getAttribute("src") !== source) small.setAttribute("src", source);
  tile.classList.toggle("gone", Boolean(photo.isGone));
  button.ariaCurrent = `${photo.name === chosen}`;
  label.classList.toggle("rejected", Boolean(isRejected));
  label.setAttribute("data-label", t("rejected"));
  label.setAttribute("style", `--stars: ${stars}`);
  label.classList.toggle("rated", stars > 0);
  button.setAttribute("aria-label", stars ? photo.name + t("comma") + t("star-count", { count: stars }) : photo.name);
}

/** @param {Photo} photo */
function drawPhoto(photo) {
  const { stars, hasOriginal, isRejected } = marksOf(photo.name);
  const src = previewOf(room, photo, true);
  const isOther = picture.alt !== photo.name;
  if (picture.getAttribute("src") !== src) {
    // A browser shows the former picture until the new one has loaded. That may happen only for an edit.
    if (isOther) picture.removeAttribute("src");
    else isAimed = false;
    picture.style.backgroundImage = `url("${previewOf(room, photo)}")`;
    Object.assign(picture, { src, alt: photo.name });
    showProblem("");
  }
  if (isOther || (picture.complete && !frame.isOpen)) version = [photo.changed, photo.size];
  for (const button of [...starButtons, ...tools]) actsOn(button, `${version} ${photo.name}`);
  const name = shortName(photo.name);
  write(find("#name bdi"), isRejected ? t("rejected-name", { name }) : name);
  for (const [index, button] of starButtons.entries()) {
    button.dataset.icon = index < stars ? "star-filled" : "star";
    Object.assign(button, { className: index < stars ? "on" : "", ariaPressed: index + 1 === stars });
  }
  if (room.online) find("#revert").disabled = !hasOriginal;
}

/** @param {string} sentence */
function showProblem(sentence) {
  write(find("#problem"), sentence);
  picture.hidden = Boolean(sentence);
}

/** @param {string} call @param {object} [fields] */
function useTool(call, fields) {
  return trying(() => room.call(call, { name: chosen, version, ...fields }))();
}

/** @param {number} stars */
function rate(stars) {
  return useTool("rate", { stars: stars === marksOf(chosen).stars ? 0 : stars });
}

async function deleteChosen() {
  isAimed = false;
  const name = chosen;
  const next = neighbour(1) ?? neighbour(-1);
  const ticket = await room.call("delete", { name, version });
  if (next && (chosen === name || !isAimed)) {
    choose(next);
    follows = false;
  }
  const undo = async () => chooseWhenListed(await room.call("restore", { ticket }));
  toast(t("deleted", { name: shortName(name) }), t("undo"), trying(undo));
}

async function openTrash() {
  const { showRemovedPhotos } = await import("./zyre-removed-photos.js");
  const texts = { title: t("trash"), restore: t("trash-restore"), version: t("trash-version") };
  await showRemovedPhotos(room, { ...texts, kept: t("trash-kept"), empty: t("trash-empty") }, chooseWhenListed);
}

/** @param {KeyboardEvent} event */
function onKey({ key, code, repeat, ctrlKey, metaKey, altKey }) {
  if (find("dialog[open]") || !chosen || frame.isOpen || ctrlKey || metaKey || altKey) return;
  if (key === "ArrowLeft") turn(-1);
  else if (key === "ArrowRight") turn(1);
  else if (repeat || !(isAimed || hasSettled(find("#delete")))) return;
  else if (key === "Delete") find("#delete").click();
  else if (/^[1-5]$/.test(key)) rate(Number(key));
  else if (/^Digit[1-5]$/.test(code)) rate(Number(code.at(-1))); // French and Arabic keyboards have other signs there
}

// Safari 15 has no units of containers.
const space = find("#space");
new ResizeObserver(() => space.style.setProperty("--height", `${space.clientHeight}px`)).observe(space);
picture.onload = () => {
  find("#picture").style.setProperty("--ratio", picture.naturalWidth / picture.naturalHeight);
  picture.style.backgroundImage = "";
  draw();
};
picture.onerror = async () => {
  const { src } = picture;
  draw();
  const sentence = await whyUnseen(room, chosen);
  if (picture.src === src) showProblem(sentence);
};
find("#stars").append(...starButtons);
find("#turn").onclick = () => useTool("turn");
find("#revert").onclick = () => confirm(t("ask-revert")) && useTool("revert");
find("#delete").onclick = trying(deleteChosen);
find("#trash").onclick = trying(openTrash);
onSwipe(find("#view"), turn);
addEventListener("keydown", onKey);
offerAdding(room, chooseWhenListed);
offerOriginals(room, state);
files.subscribe(() => {
  follows ||= chosen === files.data.at(-1)?.name;
});
room.subscribe(draw);
addEventListener("zyre-language", draw);
