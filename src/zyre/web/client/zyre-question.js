// One question of a vote or a talk, with its answers: see questions.py. No interface for other pages.
import { each, format, make, t, translated } from "./page.js";
import { countAsPerson } from "./zyre-devices.js";
import { steady, toast, write } from "./zyre-kit.js";
import { keepAnswer } from "./zyre-rounds.js";
import { isStage } from "./zyre-stage.js";

const MOST_WORDS = 3, LONGEST_WORD = 30, MOST_SHOWN = 60;
const MOST_IN_A_COLUMN = 6; // options on a stage
const COMMAS = /[,;，；、､،؛]/; // also those of Chinese, Japanese and Arabic keyboards
const listOf = (answer) => [answer].flat().filter((text) => typeof text === "string" && text);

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

function choices({ options, kind, text, isQuiz }, answer, labelOf) {
  const rows = options.map((option) => {
    const percent = make("span", { className: "percent" }), number = make("small"), bar = make("i"), mark = make("em");
    const toggled = (own) => (own.includes(option) ? own.filter((other) => other !== option) : [...own, option]);
    const onclick = () => answer((own) => (kind === "several" ? toggled(own) : option));
    const button = make("button", { onclick }, make("bdi"), make("b", {}, percent, number), bar, mark);
    return { option, button, percent, number, bar, mark };
  });
  const element = make("div", { className: `options ${kind}`, role: "group", ariaLabel: labelOf(text) }, ...rows.map(({ button }) => button));
  element.classList.toggle("quiz", Boolean(isQuiz));
  element.classList.toggle("many", options.length > MOST_IN_A_COLUMN);
  const draw = ({ counts, total, own, isClosed, right, winning }) => rows.forEach(({ option, button, percent, number, bar, mark }) => {
    const votes = counts.get(option), part = Math.round((100 * votes) / (total || 1));
    write(button.firstChild, labelOf(option));
    write(percent, format.percent(part / 100));
    write(number, t("question-votes", { count: votes }));
    write(mark, right.includes(option) ? t("question-right") : "");
    bar.style.setProperty("--part", `${part}%`);
    button.ariaPressed = own.includes(option);
    const rank = !winning ? "" : votes === winning ? "winner" : "beaten";
    button.className = !right.length ? rank : right.includes(option) ? "right" : "wrong";
    if (isClosed !== button.wasClosed) button.disabled = button.wasClosed = isClosed;
  });
  return [element, draw];
}

/** Returns one entry for all texts with the same key, in the most frequent spelling. The most frequent entry is first. */
function mergeSpellings(counts, keyOf) {
  const merged = new Map();
  for (const [text, number] of [...counts].sort(([a, one], [b, other]) => other - one || (a < b ? -1 : 1))) {
    const id = keyOf(text);
    if (!merged.has(id)) merged.set(id, { id, text, number: 0 });
    merged.get(id).number += number;
  }
  return [...merged.values()].sort((one, other) => other.number - one.number);
}

/** `hide` is a function if this page may take an answer off all screens. talk/words.js explains `keysAmong`. */
function texts({ kind }, answer, hide, keysAmong) {
  const isWords = kind === "words";
  const keysOf = (texts) => (isWords ? keysAmong(texts) : (text) => text);
  const withoutRepeats = (words, keyOf = keysOf(words)) => [...new Map(words.map((word) => [keyOf(word), word])).values()];
  const input = make("input", { dir: "auto", maxLength: isWords ? 90 : 280, required: true, autocomplete: "off" });
  const form = make("form", { className: "row zyre-control" }, input, translated(make("button", { className: "main" }), "question-send"));
  const list = make("ul", { className: `answers ${kind}` });
  form.onsubmit = (event) => {
    event.preventDefault();
    const text = input.value.trim().normalize().replace(/\s+/g, " ");
    const words = text.split(COMMAS).map((word) => [...word.trim()].slice(0, LONGEST_WORD).join("")).filter(Boolean);
    if (text) answer((own) => (isWords ? withoutRepeats([...own, ...words]).slice(-MOST_WORDS) : text));
    input.value = "";
  };
  const onclick = ({ target }) => hide(target.textContent);
  const item = () => make("li", { dir: "auto" }, ...(hide ? [make("button", { title: t("question-hide"), onclick })] : []));
  const arrange = hide ? steady(() => {}) : (items) => items;
  const draw = ({ counts, own, hidden }) => {
    const label = isWords ? t("question-word") : t("question-answer");
    if (input.placeholder !== label) (input.ariaLabel = input.placeholder = label), (list.ariaLabel = t("question-list"));
    const keyOf = keysOf([...counts.keys(), ...hidden]), hiddenKeys = hidden.map(keyOf), ownKeys = own.map(keyOf);
    const best = mergeSpellings(counts, keyOf).filter(({ id }) => !hiddenKeys.includes(id)).slice(0, MOST_SHOWN), most = best[0]?.number;
    each(list, arrange(best.sort((one, other) => (one.id < other.id ? -1 : 1))), item, (item, { id, text, number, isGone }) => {
      write(item.firstElementChild ?? item, text);
      if (item.classList.toggle("gone", Boolean(isGone))) return;
      if (isWords) item.style.fontSize = `${1 + (most > 1 ? (1.6 * (number - 1)) / (most - 1) : 0.3)}em`;
      item.classList.toggle("own", ownKeys.includes(id));
    });
  };
  return [make("div", {}, form, list), draw];
}

/** Shows a question in `parent`. Results appear after the own answer, on a stage, and at the end. Returns `update`,
 * which takes the question with its `result` or its `right` options, and `close`. */
export function showQuestion(parent, { room, state, question, isHost, onAnswer = () => {}, labelOf = (text) => text, keysAmong = (words) => (word) => word }) {
  const answers = state.map(`answers ${question.id}`), status = make("p", { className: "soft status", role: "status" });
  const total = make("p", { className: "total" });
  const isLeftBehind = keepAnswer(room, state, answers, () => Boolean(question.result));
  let isOver = false;
  const answer = (choose) => {
    const chosen = choose(listOf(answers.data[room.uuid]));
    countAsPerson(room);
    answers.set({ [room.uuid]: chosen });
    onAnswer(chosen);
    draw();
  };
  const hidden = () => state.data[`hidden ${question.id}`] ?? [];
  const hide = (text) => {
    state.set({ [`hidden ${question.id}`]: [...hidden(), text] });
    toast(t("question-hidden"), t("question-undo"), () => state.set({ [`hidden ${question.id}`]: hidden().filter((other) => other !== text) }));
  };
  const [element, drawAnswers] = question.options.length ? choices(question, answer, labelOf) : texts(question, answer, isHost && hide, keysAmong);

  const draw = () => {
    const own = listOf(answers.data[room.uuid]), [counts, number] = count(question, answers.tally.data);
    const isClosed = Boolean(question.result || question.right), isUnsure = room.unsent > 0 && own.length > 0;
    const isShown = own.length > 0 || isClosed || isOver || isHost || isStage();
    parent.classList.toggle("counts", isShown && (!question.isQuiz || isClosed || isOver)); // else all copy the majority
    parent.classList.toggle("unsure", isUnsure);
    const isDecided = (question.result || isOver) && !question.isQuiz && question.kind !== "scale";
    const winning = isDecided ? Math.max(0, ...counts.values()) : 0;
    drawAnswers({ counts, total: number, own, isClosed, winning, right: question.right ?? [], hidden: hidden() });
    const mean = [...counts].reduce((sum, [option, votes]) => sum + option * votes, 0) / number;
    const all = question.kind === "one" ? t("question-votes", { count: number }) : t("question-answers", { count: number });
    const average = question.kind === "scale" && number && format.number(mean, { minimumFractionDigits: 1, maximumFractionDigits: 1 });
    write(total, !isShown ? "" : average ? t("question-average", { answers: all, average }) : all);
    const invitation = { several: t("question-tap-several"), words: t("question-send-words", { most: MOST_WORDS }), text: t("question-anonymous") }[question.kind];
    write(status, isUnsure ? t("question-unsent")
      : question.right && own.length ? (`${[...own].sort()}` === `${[...question.right].sort()}` ? t("question-is-right") : t("question-is-wrong"))
      : isClosed || isOver ? t("question-result")
      : isHost && !question.options.length && !isStage() ? t("question-tap-to-hide")
      : own.length ? t("question-counts")
      : isLeftBehind() ? t("question-new-round")
      : isStage() ? "" : (invitation ?? t("question-tap-one")));
  };

  room.on("offline", ({ code }) => ((isOver = code === 4002), parent.contains(element) && draw()));
  room.on("refused", ({ what }) => (isOver ||= !what)); // the link has expired
  room.on("welcome", () => (isOver = false));
  parent.classList.add("question");
  parent.replaceChildren(element, total, status);
  const timer = setInterval(draw, 250), ends = [room.subscribe(draw), () => clearInterval(timer)];
  return { update: (newer) => ((question = newer), draw()), close: () => ends.forEach((end) => end()) };
}
