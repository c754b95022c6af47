// Connects the forms of the door to its program, and keeps the page up to date.
import { settleButtons, showDevices, showGuests } from "./lists.js";
import { caveats, enter, explain, find, make, remembered, t } from "./page.js";
import { offerText, outcomeOf } from "./words.js";
import { realHash, showCodes, sleep, trying, write } from "./zyre-kit.js";
import { reported } from "./zyre-safari.js";

/** Seconds between two questions for a removal, the remaining time and obstacles. */
const REFRESH = 3;

const room = await enter({ asks: false });
const isHost = Boolean(room.page?.isHost);
/** @type {import("./words.js").Door} */
let door = await reported(room.call("about"));
const remedy = make("code", { lang: "en" });
let updatedAt = Date.now();
let lastAsked = 0;
let lastAnswered = 0;

const act = trying(async (/** @type {string} */ call, /** @type {string} */ id) => {
  await room.call(call, { id });
  await refresh();
});

function draw() {
  const outcome = outcomeOf(door);
  find("#welcome").hidden = Boolean(outcome);
  find("#in").hidden = !outcome || (isHost && !door.own);
  write(find("#offer"), offerText(door));
  if (outcome) {
    find("#in h2").dataset.icon = outcome.icon;
    write(find("#in h2"), outcome.title);
    write(find("#said"), outcome.said ?? "");
    write(find("#when"), outcome.detail);
  }
  if (isHost) showGuests(door, act);
  if (door.kind === "internet") drawInternet(door);
  settleButtons();
}

/** @param {import("./words.js").InternetDoor} internet */
function drawInternet(internet) {
  const { own, device, terms, obstacle, shortUrl } = internet;
  const mayUseCode = device && terms.devices > 1 && (!own || own.status === "ended");
  find("#with-code").hidden = !mayUseCode;
  showObstacle(obstacle ?? "");
  write(find(".short-url"), shortUrl);
  write(find("#see-code"), t("see-code", { address: shortUrl }));
  showDevices(internet, act);
}

/** @param {string} obstacle one sentence, and for the host the remedy in the words of the terminal */
function showObstacle(obstacle) {
  const [, sentence, rest] = /^([^.]*\.?) ?(.*)/s.exec(obstacle) ?? [];
  write(remedy, rest);
  if (isHost) return caveats(find("#obstacle"), explain(sentence), rest && remedy);
  find("#obstacle").hidden = !obstacle;
  write(find("#obstacle"), explain(obstacle));
}

/** The kernel ends the access even if the program was killed, so the page counts on without an answer. */
function countDown() {
  if (door.kind !== "internet" || door.own?.status !== "online") return;
  door.isStale = true;
  door.own.left -= (Date.now() - updatedAt) / 1000;
  if (door.own.left <= 0) door.own.status = "ended";
}

async function refresh() {
  const number = ++lastAsked;
  const answer = await room.call("about").catch(() => null);
  if (number < lastAnswered) return;
  lastAnswered = number;
  if (answer && answer.kind !== door.kind) location.reload(); // the host has started another kind of door
  if (answer) door = answer;
  else countDown();
  updatedAt = Date.now();
  draw();
}

async function keepFresh() {
  for (;;) {
    await sleep(REFRESH);
    if (!document.hidden && (door.kind === "internet" || door.own || isHost)) await refresh();
  }
}

/**
 * Lets a form call the program, and shows a refusal in the form.
 * @param {string} form Its selector.
 * @param {() => Promise<unknown>} send
 * @param {() => void} [after]
 */
function onSubmit(form, send, after) {
  const button = find(`${form} button`);
  const problem = find(`${form} [role=alert]`);
  find(form).onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (button.ariaBusy === "true") return;
    Object.assign(button, { textContent: t("wait"), ariaBusy: "true" });
    write(problem, "");
    await send().catch((error) => write(problem, explain(error)));
    await refresh(); // the door may have opened although its answer was lost
    Object.assign(button, { textContent: t(button.dataset.t), ariaBusy: "false" });
    after?.();
  };
}

function showAdmission() {
  // The sign-in window of a phone repeats its check for a portal when a page loads.
  if (door.kind === "internet" && door.own?.status === "online") location.reload();
  else find("#in").focus();
}

function sendName() {
  const name = find("#guest").value;
  if (name.trim()) {
    remembered("zyre-name", name);
    remembered("zyre-entered", realHash());
  }
  return room.call("enter", { name });
}

async function sendAddress() {
  await room.call("add_device", { address: find("#address").value });
  find("#address").value = "";
}

/**
 * @param {string} selector
 * @param {string} key
 */
function relabel(selector, key) {
  find(selector).dataset.t = key;
  write(find(selector), t(key));
}

find("#guest").value = remembered("zyre-name");
find("#host").hidden = !isHost;
find("#door").classList.toggle("for-host", isHost);
if (door.kind === "list") relabel("#welcome button", "list-me");
if (door.kind === "internet") {
  relabel("title", "internet");
  relabel("h1", "internet");
}
onSubmit("#welcome", sendName, showAdmission);
onSubmit("#with-code", () => room.call("use_code", { code: find("#code").value }), showAdmission);
onSubmit("#by-address", sendAddress);
draw();
keepFresh();
addEventListener("zyre-language", draw);
room.on("welcome", refresh);
if (isHost) (await reported(room.state())).subscribe(refresh);
showCodes(find("aside"));
