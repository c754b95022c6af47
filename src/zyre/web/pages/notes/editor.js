// Keeps the textarea and the notes of the computer equal.
import { Draft, isFull, leftovers, ofOtherLinks } from "./drafts.js";
import { enter, explain, find, make, t } from "./page.js";
import { persons } from "./zyre-devices.js";
import { sleep, toast, write } from "./zyre-kit.js";
import { reported } from "./zyre-safari.js";

const LOOK = 2; // seconds between two searches for the texts of tabs that have ended

const room = await enter({ asks: false });
const state = await reported(room.state());
const area = /** @type {HTMLTextAreaElement} */ (find("textarea"));
const status = /** @type {HTMLElement} */ (find("#saved"));
const draft = new Draft(room);
/** @type {Set<string>} the keys of leftovers that cannot be sent */
const offered = new Set();
/** @type {string | undefined} the text at the start of the word that the keyboard composes */
let beforeWord;
/** Whether edits of others wait for the end of that word. */
let isBehind = false;
let hasFailed = false;
/** The position of the cursor, if another writer has inserted text there since it was placed. */
let crowdedAt = -1;
/** @type {import("./undo.js").Undo | undefined} */
let undo;
/** @type {import("./undo.js").Version[]} the last texts, until `undo` is loaded */
let versions = [{ text: "", isOwn: false }];
let hasAskedForUndo = false;

// Any edit by a script ends a composition, and leaves its syllables in the text. Android's keyboards also compose a
// word that the cursor only touches, so a composition counts from its first change.
const isComposing = () => beforeWord !== undefined && beforeWord !== area.value && document.activeElement === area;

function statusText() {
  const { unsaved, waiting, name } = state.data;
  if (unsaved && !waiting) return t("unsaved", { name });
  if (unsaved && (room.online || !draft.isUnsent)) return t("waiting", { name });
  if (isBehind && room.online && !hasFailed) return t("finish-word");
  if (!draft.isUnsent) return t("saved", { name });
  if (room.online && !hasFailed) return t("saving");
  return draft.isUnstored ? t("unstored") : t("unsent");
}

function peopleText() {
  const present = persons(room);
  if (present.every(({ uuid }) => uuid === room.uuid)) return t("only-you");
  return t("people", { count: present.length });
}

function draw() {
  const isUnsure = Boolean(state.data.unsaved) || (draft.isUnsent && (hasFailed || !room.online));
  write(find("#count"), peopleText());
  write(status, statusText());
  status.classList.toggle("unsure", isUnsure);
}

/** @param {string} text */
function download(text) {
  const href = URL.createObjectURL(new Blob([text], { type: "text/markdown" }));
  make("a", { href, download: state.data.name }).click();
}

/** Loads the history, which a reader does not need. If that fails, the browser's own undo stays in use. */
function loadUndo() {
  if (hasAskedForUndo || !room.online) return;
  hasAskedForUndo = true;
  import("./undo.js").then(({ Undo }) => {
    undo = new Undo(area, versions.splice(0), () => {
      [beforeWord, crowdedAt] = [undefined, -1];
      record();
    });
  }, console.warn);
}

/** @param {boolean} isOwn */
function keepVersion(isOwn) {
  if (undo || area.value === versions.at(-1)?.text) return;
  if (versions.at(-1)?.isOwn === isOwn) versions.pop();
  versions = [...versions.slice(-9), { text: area.value, isOwn }];
  versions[0].isOwn = false;
}

/** Records what the person has changed. */
function record() {
  if (area.value !== draft.text) keepVersion(true);
  if (document.activeElement === area || draft.isUnsent) loadUndo();
  undo?.record();
  draft.change(area.value);
}

/** @param {import("./drafts.js").Edit[]} edits of other writers */
function follow(edits) {
  const { scrollTop } = area;
  let isCrowded = crowdedAt === area.selectionEnd;
  for (const [start, end, text] of edits.reverse()) {
    isCrowded ||= start === area.selectionStart;
    area.setRangeText(text, start, end, "preserve");
    undo?.follow([start, end, text]);
  }
  area.scrollTop = scrollTop;
  crowdedAt = isCrowded && document.activeElement === area ? area.selectionEnd : -1;
  if (edits.length) beforeWord = undefined; // not all browsers report this end of a composition
  keepVersion(false);
  draft.follow(area.value);
}

/** If two people begin to write at the same place, their words must not run together. @param {InputEvent} event */
function makeRoom({ inputType, data }) {
  const { value, selectionStart: at, selectionEnd } = area;
  const wouldJoin = /^\s?\S\S$/.test(`${value.charAt(at - 1)}${data?.at(-1)}${value.charAt(at) || " "}`);
  const isCrowded = at === crowdedAt && at === selectionEnd;
  if (isCrowded && inputType === "insertText" && wouldJoin) area.setRangeText(" ", at, at, "start");
  crowdedAt = -1;
}

/** Sends the own edits, and shows those of others. Returns false if the next answer must bring them again. */
async function exchange() {
  const answer = await draft.send();
  record();
  if (!answer || draft.isUnsent) return false;
  isBehind = isComposing() && answer.edits.length > 0;
  if (isBehind) return false;
  follow(answer.edits);
  return true;
}

/** @type {(leftover: import("./drafts.js").Leftover, cause: string) => void} */
function offer({ key, text, forget }, cause) {
  offered.add(key);
  toast(t("leftover", { cause }), t("save-leftover"), () => {
    download(text);
    toast(t("leftover-saved"), t("discard-leftover"), forget); // a page cannot tell whether a download was cancelled
  });
}

/** Sends the texts of other pages. Returns whether there were any. */
async function sendLeftovers() {
  if (!room.online || !draft.isCounted) return false;
  const found = (await leftovers(room, draft)).filter(({ key }) => !offered.has(key));
  for (const leftover of found) {
    if (leftover.send) await leftover.send().catch((error) => isFull(error) && offer(leftover, explain(error)));
    else offer(leftover, t("damaged"));
  }
  return found.length > 0;
}

async function keepEqual() {
  for (let announced, isCurrent = false; ; await sleep(0.1)) {
    record();
    draw();
    const isOutdated = announced !== state.data.version || !isCurrent;
    const isDue = draft.isUnsent || (isOutdated && !(isBehind && isComposing()));
    if (!room.online || !isDue || draft.refused === draft.text) continue;
    announced = state.data.version;
    try {
      isCurrent = await exchange();
      if (area.readOnly && (await sendLeftovers())) isCurrent = await exchange();
      area.readOnly = hasFailed = false;
    } catch (error) {
      [isCurrent, hasFailed] = [false, true];
      if (isFull(error)) toast(explain(error));
      await sleep(0.5);
    }
  }
}

for (const type of ["compositionstart", "compositionupdate", "compositionend", "blur"]) {
  area.addEventListener(type, () => {
    if (type === "compositionupdate") beforeWord ??= area.value;
    else beforeWord = type === "compositionstart" ? area.value : undefined;
  });
}
area.addEventListener("focus", loadUndo);
area.addEventListener("beforeinput", makeRoom);
area.onpointerdown = () => {
  crowdedAt = -1;
};
area.oninput = () => {
  record();
  draw();
};
find("#save")?.addEventListener("click", () => download(area.value));
keepEqual();
for (const leftover of await ofOtherLinks(room)) offer(leftover, t("other-link"));
for (;;) {
  await sleep(LOOK);
  await sendLeftovers();
}
