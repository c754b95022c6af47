// One question of a vote or a talk, with its answers: see questions.py and ballots.py. No interface for other pages.
import { format, make, t, translated } from "./page.js";
import { attempt } from "./zyre-connection.js";
import { countAsPerson } from "./zyre-devices.js";
import { actsOn, toast, write } from "./zyre-kit.js";
import { keepAnswer } from "./zyre-rounds.js";
import { isStage } from "./zyre-stage.js";

const MOST_IN_A_COLUMN = 6; // options on a stage
const LONGEST_ON_A_TILE = 24; // characters of an option, if a phone shows two tiles in a row
const LATE_NOTICE_DELAY = 1000; // ms in which the program counts an answer that has just arrived
const VOTES_HERE = "zyre-votes-here";
const listOf = (answer) => [answer].flat().filter((text) => typeof text === "string" && text);

const areSame = (one, other) => JSON.stringify([...one].sort()) === JSON.stringify([...other].sort());

let votesHere = Boolean(attempt(() => sessionStorage.getItem(VOTES_HERE)));

/** Whether taps on this page are answers. A screen or a host's page must be told that a guest sits at it. */
export const isVoter = (room) => votesHere || !(room.page?.isHost || isStage() || room.me.zyreDevice);

/** Returns the number of guests for each option or text, and the number of all that have answered. */
function count({ options, kind, result }, { values, items, guests }) {
  if (result) return [new Map(Object.entries(result)), Object.values(result).reduce((sum, number) => sum + number, 0)];
  const counts = new Map(options.map((option) => [option, 0]));
  let total = 0;
  const hasLists = ["several", "words"].includes(kind);
  for (const [text, number] of [...values, ...(hasLists ? items : [])]) {
    if (typeof text !== "string" || (options.length && !counts.has(text))) continue;
    counts.set(text, (counts.get(text) ?? 0) + number);
    total += number;
  }
  return [counts, hasLists || !options.length ? guests : total];
}

function choices({ id, options, kind, text, isQuiz }, answer, labelOf) {
  const rows = options.map((option) => {
    const percent = make("span", { className: "percent" }), number = make("small"), bar = make("i"), mark = make("em");
    const toggled = (own) => (own.includes(option) ? own.filter((other) => other !== option) : [...own, option]);
    const onclick = () => answer((own) => (kind === "several" ? toggled(own) : option));
    const button = make("button", { onclick }, make("bdi"), make("b", {}, percent, number), bar, mark);
    actsOn(button, id);
    return { option, button, percent, number, bar, mark };
  });
  const element = make("div", { className: `options ${kind}`, role: "group", ariaLabel: labelOf(text) }, ...rows.map(({ button }) => button));
  element.classList.toggle("quiz", Boolean(isQuiz));
  element.classList.toggle("many", options.length > MOST_IN_A_COLUMN);
  element.classList.toggle("short", options.every((option) => option.length <= LONGEST_ON_A_TILE));
  const draw = ({ counts, total, own, mayAnswer, right, winning }) => rows.forEach(({ option, button, percent, number, bar, mark }) => {
    const votes = counts.get(option), part = Math.round((100 * votes) / (total || 1));
    write(button.firstChild, labelOf(option));
    write(percent, format.percent(part / 100));
    write(number, t("question-votes", { count: votes }));
    write(mark, right.includes(option) ? t("question-right") : "");
    bar.style.setProperty("--part", `${part}%`);
    button.ariaPressed = own.includes(option);
    const rank = !winning ? "" : votes === winning ? "winner" : "beaten";
    button.className = !right.length ? rank : right.includes(option) ? "right" : "wrong";
    if (mayAnswer !== button.wasEnabled) button.disabled = !(button.wasEnabled = mayAnswer);
  });
  return [element, draw, () => (kind === "several" ? t("question-tap-several") : t("question-tap-one"))];
}

/** Returns the average of the answers to a scale, without options such as "No idea". */
function averageOf(counts) {
  const numbers = [...counts].filter(([option]) => Number.isFinite(+option));
  const mean = numbers.reduce((sum, [option, votes]) => sum + option * votes, 0) / numbers.reduce((sum, [, votes]) => sum + votes, 0);
  return Number.isNaN(mean) ? "" : format.number(mean, { minimumFractionDigits: 1, maximumFractionDigits: 1 });
}

/** Shows a question in `parent`. Results appear after the own answer, on a stage, and at the end. `showTexts` is for a
 * question without options: see talk/words.js. With `mayHostVote`, a host's phone can choose to answer. Returns
 * `update`, which takes a newer version of the question, and `close`. */
export function showQuestion(parent, { room, state, question, isHost, mayHostVote = false, onAnswer = (_) => {}, onDraw = () => {}, labelOf = (text) => text, showTexts }) {
  const { id } = question, answers = state.map(`answers ${id}`), cards = state.map("counted");
  const total = make("p", { className: "total" }), status = make("p", { className: "soft status", role: "status" });
  const isClosed = () => Boolean(question.result || ["result", "right", "ended"].some((key) => state.data[`${key} ${id}`]));
  const sent = () => listOf(answers.data[room.uuid]);
  const counted = () => (state.data[`result ${id}`] ? listOf(cards.data[room.uuid]?.[id]?.[0]) : sent());
  const isLate = () => !areSame(sent(), counted());
  const isLeftBehind = keepAnswer(room, state, answers, isClosed);
  let isOver = false;
  const answer = async (choose) => {
    const chosen = choose(sent());
    if (areSame(listOf(chosen), sent())) return; // the same answer again would count as a slower one
    const writing = answers.set({ [room.uuid]: chosen });
    onAnswer(chosen);
    draw();
    await writing;
    // The talk may have moved on while this phone was offline.
    setTimeout(() => isLate() && !element.offsetParent && toast(t("question-late")), LATE_NOTICE_DELAY);
  };
  const [element, drawAnswers, hint] = question.options.length ? choices(question, answer, labelOf) : showTexts(question, answer);
  const onclick = () => {
    votesHere = true;
    attempt(() => sessionStorage.setItem(VOTES_HERE, "yes"));
    countAsPerson(room);
    draw();
  };
  const joining = translated(make("button", { className: "joining zyre-control", onclick }), "question-answer-here");

  const verdictOf = (own, right) => {
    if (!right.length || !own.length) return "";
    return (question.kind === "one" ? right.includes(own[0]) : areSame(own, right)) ? "right" : "wrong";
  };

  const statusOf = (own, verdict, isUnsure) => {
    const judged = verdict && (verdict === "right" ? t("question-is-right") : t("question-is-wrong"));
    if (isUnsure) return t("question-unsent");
    if (isVoter(room) && isLate()) return `${t("question-late")} ${judged}`.trim();
    if (judged) return judged;
    if (isClosed() && question.isQuiz && !state.data[`right ${id}`]) return t("question-time-up");
    if (isClosed() || isOver) return t("question-result");
    if (isHost && !question.options.length && !isStage()) return t("question-tap-to-hide");
    if (own.length) return t("question-counts");
    return isLeftBehind() ? t("question-new-round") : isVoter(room) ? hint() : "";
  };

  const draw = () => {
    // A solution is shown only with the program's count, because the tally may include late answers.
    const result = state.data[`result ${id}`], right = (result && state.data[`right ${id}`]) || [];
    const own = isVoter(room) ? counted() : [], [counts, number] = count(question, result ?? answers.tally.data);
    const isFinal = isClosed() || isOver, isUnsure = room.unsent > 0 && own.length > 0 && !result;
    const isShown = own.length > 0 || isFinal || isHost || !isVoter(room) || isStage();
    parent.classList.toggle("counts", isShown && (!question.isQuiz || right.length > 0 || isOver)); // else all copy the majority
    parent.classList.toggle("unsure", isUnsure);
    parent.dataset.verdict = verdictOf(own, right);
    const winning = isFinal && !question.isQuiz && question.kind !== "scale" ? Math.max(0, ...counts.values()) : 0;
    drawAnswers({ counts, total: number, own, mayAnswer: isVoter(room) && !isClosed(), winning, right, hidden: state.data[`hidden ${id}`] ?? [] });
    joining.hidden = isVoter(room) || isFinal || (isHost && (isStage() || !mayHostVote));
    const all = question.kind === "one" ? t("question-votes", { count: number }) : t("question-answers", { count: number });
    const average = question.kind === "scale" && averageOf(counts);
    write(total, !isShown ? "" : average ? t("question-average", { answers: all, average }) : all);
    write(status, statusOf(own, parent.dataset.verdict, isUnsure));
    onDraw();
  };

  room.on("offline", ({ code }) => ((isOver = code === 4002), parent.contains(element) && draw()));
  room.on("refused", ({ what }) => (isOver ||= !what)); // the link has expired
  room.on("welcome", () => (isOver = false));
  parent.classList.add("question");
  parent.replaceChildren(element, total, status, joining);
  const timer = setInterval(draw, 250), ends = [room.subscribe(draw), () => clearInterval(timer)];
  return { update: (newer) => ((question = newer), draw()), close: () => ends.forEach((end) => end()) };
}
