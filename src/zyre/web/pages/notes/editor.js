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

// Any edit by a script ends a composition, and leaves its syllables in the text. Android's keyboards also compose a
// word that the cursor only touches, so a composition counts from its first change.
const isComposing = () => beforeWord !== undefined && beforeWord !== area.value && document.activeElement === area;

function statusText() {
  if (state.data.unsaved) return t("unsaved", { name: state.data.name });
  if (isBehind && room.online && !hasFailed) return t("finish-word");
  if (!draft.isUnsent) return t("saved", { name: state.data.name });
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

/** Sends the own edits, and shows those of others. Returns false if the next answer must bring them again. */
async function exchange() {
  const answer = await draft.send();
  draft.change(area.value);
  if (!answer || draft.isUnsent) return false;
  isBehind = isComposing() && answer.edits.length > 0;
  if (isBehind) return false;
  const { scrollTop } = area;
  for (const [start, end, text] of answer.edits.reverse()) area.setRangeText(text, start, end, "preserve");
  area.scrollTop = scrollTop;
  if (answer.edits.length) beforeWord = undefined; // not all browsers report this end of a composition
  draft.follow(area.value);
  return true;
}

/** @type {(leftover: import("./drafts.js").Leftover, cause: string) => void} */
function offer({ key, text, forget }, cause) {
  offered.add(key);
  toast(t("leftover", { cause }), t("save-leftover"), () => {
    download(text);
    forget();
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
    draft.change(area.value);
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
area.oninput = () => {
  draft.change(area.value);
  draw();
};
find("#save")?.addEventListener("click", () => download(area.value));
keepEqual();
for (const leftover of await ofOtherLinks(room)) offer(leftover, t("other-link"));
for (;;) {
  await sleep(LOOK);
  await sendLeftovers();
}
