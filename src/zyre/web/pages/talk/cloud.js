// Packs the words of a cloud around its centre. A word keeps its place for as long as it fits there.
import { make } from "./page.js";

/** @typedef {{ id: string, text: string, number: number }} Word */
/** @typedef {{ x: number, y: number, width: number, height: number, size: number }} Box in units of the smallest word */

/** The size of the most frequent word, if it was sent at least `FULL_SIZE_COUNT` times. */
const LARGEST = 4;
const FULL_SIZE_COUNT = 4;
/** A long word grows only to this width, because all other words would shrink to make room for it. */
const MAX_WIDTH = 17;
const CLEAR_LEAD = 1.25;
const GAP = 0.45;
const LINE_HEIGHT = 1.12;
/** The distance between two places that are tried. */
const STEP = 0.3;
/** The frame is at least this many units high, so that the first few words are not huge. */
const MIN_HEIGHT = 9;

document.head.append(make("link", { rel: "stylesheet", href: "cloud.css" }));

/** @param {Box} one @param {Box} other */
const overlap = (one, other) =>
  2 * Math.abs(one.x - other.x) < one.width + other.width && 2 * Math.abs(one.y - other.y) < one.height + other.height;

/** @param {Box} box @param {Box[]} placed */
const isFree = (box, placed) => !placed.some((other) => other !== box && overlap(box, other));

/** Moves a box along a spiral to the first free place. @param {Box} box @param {Box[]} placed @param {number} aspect */
function findPlace(box, placed, aspect) {
  const { x, y } = box;
  const start = 2.4 * placed.length; // each word begins in another direction
  for (let angle = 0; !isFree(box, placed);) {
    const radius = (STEP * angle) / (2 * Math.PI);
    box.x = x + aspect * radius * Math.cos(start + angle);
    box.y = y + radius * Math.sin(start + angle);
    angle += Math.min(0.5, STEP / radius);
  }
}

/** Slides a box towards the centre, until it touches another. @param {Box} box @param {Box[]} placed */
function pullInwards(box, placed) {
  for (const axis of /** @type {const} */ (["y", "x"])) {
    while (Math.abs(box[axis]) > STEP) {
      const before = box[axis];
      box[axis] -= (Math.sign(before) * STEP) / 2;
      if (isFree(box, placed)) continue;
      box[axis] = before;
      break;
    }
  }
}

/**
 * Returns the box of each word.
 * @param {Word[]} words with the most frequent first
 * @param {Map<string, Box>} before
 * @param {number} aspect the width of the frame, divided by its height
 * @param {(text: string) => number} widthOf
 */
function pack(words, before, aspect, widthOf) {
  const most = Math.max(words[0]?.number ?? 1, FULL_SIZE_COUNT);
  /** @type {Map<string, Box>} */
  const boxes = new Map();
  for (const { id, text, number } of words) {
    const width = widthOf(text);
    const wanted = 1 + (LARGEST - 1) * ((number - 1) / (most - 1)) ** 0.9;
    const size = Math.max(1, Math.min(wanted, MAX_WIDTH / width));
    const { x = 0, y = 0 } = before.get(id) ?? {};
    boxes.set(id, { x, y, size, width: width * size + GAP, height: LINE_HEIGHT * size });
  }
  // Another word gets the centre only if it leads clearly, so that two close words do not swap places at each answer.
  const centre = words.find(({ id }) => before.get(id)?.x === 0 && before.get(id)?.y === 0);
  const leader = boxes.get((centre && words[0].number < CLEAR_LEAD * centre.number ? centre : words[0])?.id);
  if (leader) leader.x = leader.y = 0;
  /** @type {Box[]} */
  const placed = leader ? [leader] : [];
  const displaced = [];
  for (const [id, box] of boxes) {
    if (box === leader) continue;
    if (before.has(id) && isFree(box, placed)) placed.push(box);
    else if (box.size > 2 && before.has(id)) {
      findPlace(box, placed, aspect); // small words make room for it
      placed.push(box);
    } else displaced.push(box);
  }
  const hasGaps = [...before].some(([id, { size }]) => (boxes.get(id)?.size ?? 0) < size);
  if (hasGaps) for (const box of placed) pullInwards(box, placed);
  for (const box of displaced) {
    box.x = box.y = 0;
    findPlace(box, placed, aspect);
    placed.push(box);
  }
  return boxes;
}

/** Returns a function that arranges the items of a list, which has one for each word. @param {HTMLElement} list */
export function makeCloud(list) {
  const ruler = /** @type {CanvasRenderingContext2D} */ (make("canvas").getContext("2d"));
  /** @type {Map<string, Box>} */
  let boxes = new Map();
  let [shown, frame] = ["", ""];
  list.classList.add("cloud");
  return (/** @type {Word[]} */ words) => {
    const { clientWidth: width, clientHeight: height } = list;
    const key = JSON.stringify([words, width, height]);
    if (key === shown || !height || getComputedStyle(list).position !== "relative") return; // cloud.css may be loading
    shown = key;
    if (frame !== (width / height).toFixed(0)) boxes = new Map();
    frame = (width / height).toFixed(0);
    ruler.font = `700 100px ${getComputedStyle(list).fontFamily}`;
    boxes = pack(words, boxes, width / height, (text) => ruler.measureText(text).width / 100);
    const all = [...boxes.values()];
    const [left, right] = [-1, 1].map((side) => Math.max(0, ...all.map((box) => side * box.x + box.width / 2)));
    const [top, bottom] = [-1, 1].map((side) => Math.max(0, ...all.map((box) => side * box.y + box.height / 2)));
    const unit = Math.min(width / (left + right), height / Math.max(top + bottom, MIN_HEIGHT));
    all.forEach(({ x, y, size }, index) => {
      const { style } = /** @type {HTMLElement} */ (list.children[index]);
      style.left = `${width / 2 + (x + (left - right) / 2) * unit}px`;
      style.top = `${height / 2 + (y + (top - bottom) / 2) * unit}px`;
      style.fontSize = `${size * unit}px`;
    });
  };
}
