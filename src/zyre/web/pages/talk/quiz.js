// The parts around a quiz: the player's name and points, the lobby, and the countdown. scores.py has the shared keys.
import { each, find, format, make, remembered, t, translated } from "./page.js";
import { actsOn, isStage, write } from "./zyre-kit.js";
import { isVoter } from "./zyre-question.js";

/** The lobby shows this many of the latest names. More would not be readable on a projector. */
const MAX_NAMES = 40;
const MAX_NAME_CHARS = 24;
/** The countdown changes its colour for this many seconds. */
const LAST_SECONDS = 5;

/**
 * Returns the function that draws these parts.
 * @param {import("./slide.js").Room} room
 * @param {import("./slide.js").State} state
 * @param {import("./slide.js").Place} place
 * @param {(list: string, text: string) => void} [hide] is given on the speaker's pages
 */
export function showQuiz(room, state, { currentIndex, poll, isLobby }, hide) {
  const [names, players] = [state.map("names"), state.map("players")];
  const input = find("#naming input");
  let isRenaming = false;
  /** @type {typeof import("./board.js") | undefined} */
  let board;
  let isLoading = false;

  function drawClock() {
    const id = poll()?.question.id;
    const { seconds, at } = state.data[`open ${id}`] ?? {};
    find("#clock").hidden = !seconds || Boolean(state.data[`right ${id}`]);
    if (!seconds) return;
    const isClosed = state.data[`result ${id}`];
    const left = isClosed ? 0 : Math.max(0, Math.min(seconds, at + seconds - room.clock.now()));
    write(find("#clock b"), format.number(Math.ceil(left)));
    find("#clock").style.setProperty("--left", left / seconds);
    find("#clock").classList.toggle("is-ending", left <= LAST_SECONDS);
  }

  function drawPlayer() {
    const name = names.data[room.uuid];
    const card = players.data[room.uuid];
    const isShown = isVoter(room) && !state.data.board && (currentIndex() === 0 || poll()?.question.isQuiz);
    find("#naming").hidden = !isShown || Boolean(name && !isRenaming);
    find("#player").hidden = !isShown || !(card?.rank || find("#naming").hidden);
    write(find("#player bdi"), card?.name || name || t("player", { number: card?.number ?? 0 }));
    write(find("#player span"), t("points", { count: card?.total ?? 0 }));
    const gain = card?.points?.[poll()?.question.id ?? ""];
    write(find("#player b"), gain ? format.number(gain, { signDisplay: "always" }) : "");
  }

  /** @param {string} name */
  function chip(name) {
    const text = make("bdi", {}, name.slice(0, MAX_NAME_CHARS));
    if (!hide) return make("li", {}, text);
    const button = make("button", { onclick: () => hide("names", name) }, text);
    return make("li", {}, translated(button, "hide-name", {}, "title"));
  }

  function drawLobby() {
    const isBeforeStart = currentIndex() === 0 && (isLobby() || !poll()) && !state.data.board;
    const isShown = isStage() ? isBeforeStart : hide && (isBeforeStart || state.data.board);
    const hidden = state.data["hidden names"] ?? [];
    const all = isShown ? [...names.tally.data.values.keys()].map(String).filter((one) => !hidden.includes(one)) : [];
    each(find("#lobby"), isStage() ? all.slice(-MAX_NAMES) : all, chip);
    for (const button of find("#lobby").querySelectorAll("button")) {
      actsOn(button, `${button.offsetLeft} ${button.offsetTop}`);
    }
    find("#lobby").hidden = !all.length;
    find("#waiting").hidden = !isLobby();
  }

  function draw() {
    drawClock();
    drawPlayer();
    drawLobby();
    // Load the leaderboard during the first quiz, while the computer is surely there.
    if (!isLoading && (poll()?.question.isQuiz || state.data.leaders)) {
      isLoading = true;
      import("./board.js").then((module) => {
        board = module;
        draw();
      });
    }
    board?.drawBoard(state.data.board, state.data.leaders, isVoter(room) ? players.data[room.uuid] : undefined);
  }

  input.maxLength = MAX_NAME_CHARS;
  input.value = remembered("zyre-name").slice(0, MAX_NAME_CHARS);
  find("#naming").onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const name = input.value.trim();
    if (!name) return;
    remembered("zyre-name", name);
    if (name !== names.data[room.uuid]) names.set({ [room.uuid]: name });
    isRenaming = false;
    draw();
  };
  find("#player button").onclick = () => {
    isRenaming = true;
    draw();
    input.focus();
  };
  for (const store of [names, names.tally, players]) store.subscribe(draw);
  setInterval(drawClock, 100);
  return draw;
}
