// The page of `zyre web music`: the song that plays, and the controls.
import { addSong } from "./adding.js";
import { caveats, enter, explain, find, remembered, t } from "./page.js";
import { isAnonymous, Party } from "./party.js";
import { Player } from "./player.js";
import { drawCover, QueueList } from "./queue-list.js";
import { countAsPerson, persons } from "./zyre-devices.js";
import { actsOn, clockText, isStage, Stage, sendFiles, trying, stage as wideScreen, write } from "./zyre-kit.js";
import { reported } from "./zyre-safari.js";

/** Milliseconds between two comparisons with the common clock. */
const TICK = 50;
/** Seconds for which the page says why a song was left out. */
const EXPLAINED = 60;
/** Characters of a title that fill two lines on a phone. A longer one gets smaller letters. */
const LONG_TITLE = 32;

/** Only a stage loads stage.js and its style. @type {typeof import("./stage.js") | undefined} */
let onStage;
/** @type {typeof import("./removed-list.js") | undefined} */
let removedList;

async function loadStage() {
  if (isStage()) onStage ??= await import("./stage.js").catch(() => undefined); // the computer may be away
  if (isStage() || matchMedia("(hover)").matches) await import("./keys.js").catch(() => {});
}

await loadStage();
const room = await enter({ asks: false });
const [state] = await reported(Promise.all([room.state(), room.files.loaded]));
const party = new Party(room, state);
const list = new QueueList(party);
const player = new Player(party, find("audio"));
const stage = new Stage();
const nickname = /** @type {HTMLInputElement} */ (find("#nickname"));

/** @param {{uuid: string}} guest */
const wantsToSkip = ({ uuid }) => Boolean(party.now) && party.skips.data[uuid] === party.now?.id;

function loudspeaker() {
  const players = room.people.data.filter(({ plays, failed }) => plays && !(failed && failed === party.now?.id));
  if (players.length > 1) return t("on-devices", { count: players.length });
  if (players.length) return players[0].uuid === room.uuid ? t("on-this") : t("on-another");
  return state.data.hasComputer ? t("on-computer") : "";
}

function drawSong() {
  const { now } = party;
  const place = loudspeaker();
  const activity = now ? t("playing", { place }) : t("ready", { place });
  const where = state.data.paused ? t("paused", { place }) : activity;
  const problem = player.isBlocked ? t("wants-tap") : !place && t("no-loudspeaker");
  write(find("#where"), problem || where);
  find("#where").dataset.icon = problem ? "volume-x" : "volume-2";
  find("#title").classList.toggle("long", `${now?.title}`.length > LONG_TITLE);
  write(find("#title"), now?.title ?? t("nothing"));
  write(find("#artist"), now?.artist ?? "");
  write(find("#by"), now ? party.addedBy(now) : "");
  drawCover(find("#cover"), party.urlOf(now?.cover), now?.title);
}

function drawControls() {
  const voters = persons(room);
  const votes = voters.filter(wantsToSkip).length;
  const needed = Math.floor(voters.length / 2) + 1;
  write(find("#votes"), party.now && needed > 1 ? t("skip-votes", { votes, needed }) : "");
  write(find("#pause"), state.data.paused ? t("go-on") : t("pause"));
  find("#pause").dataset.icon = state.data.paused ? "play-filled" : "pause-filled";
  find("#skip").ariaPressed = wantsToSkip(room);
  actsOn(find("#skip"), `${party.now?.id} ${wantsToSkip(room)}`);
  find("#show-removed").hidden = !party.removed.length;
  find("#plays").ariaPressed = Boolean(room.me.plays);
  find("#signature").hidden = !isAnonymous(room.name) || !voters.some(({ uuid }) => uuid === room.uuid);
  if (!room.online) return; // page.js may have disabled all controls
  for (const button of ["#skip", "#pause"]) find(button).disabled = !party.now;
}

function tick() {
  const { now, position } = party;
  const { skipped } = state.data;
  const [played, length] = find("#times").children;
  player.follow();
  Object.assign(find("progress"), { max: now?.seconds ?? 1, value: Math.max(0, position) });
  write(played, clockText(position));
  write(length, clockText(Math.round(now?.seconds ?? 0)));
  const problem = room.clock.now() - skipped?.at < EXPLAINED ? skipped.text : now?.warning;
  caveats(find("#problem"), problem ? explain(`${problem}`) : "");
}

function draw() {
  drawSong();
  drawControls();
  list.draw();
  removedList?.draw(party);
  stage.people = persons(room).length;
  stage.isUnderway = Boolean(party.now);
  onStage?.draw(party, Boolean(loudspeaker()) && !player.isBlocked);
  tick();
}

find("#plays").onclick = () => {
  player.toggle();
  if (room.me.plays) actsOn(find("#plays"), performance.now()); // a second tap must not end the sound again
};
find("#show-removed").onclick = trying(async () => {
  removedList ??= await import("./removed-list.js");
  removedList.open(party);
});
find("#pause").onclick = trying(() => room.call("pause", { paused: !state.data.paused }));
find("#skip").onclick = () => {
  countAsPerson(room);
  party.skips.set({ [room.uuid]: wantsToSkip(room) ? undefined : party.now?.id });
};
nickname.value = party.names.data[room.uuid] ?? "";
nickname.oninput = () => party.names.set({ [room.uuid]: nickname.value.trim() || undefined });
nickname.onchange = () => {
  remembered("zyre-name", nickname.value.trim()); // pages that ask for a name suggest it
  nickname.blur();
};
sendFiles(find("#add input"), find("#state"), addSong.bind(null, party), (count = 0) => t("added", { count }));
room.subscribe(draw);
addEventListener("zyre-language", draw);
wideScreen.addEventListener("change", () => loadStage().then(draw));
setInterval(tick, TICK);
