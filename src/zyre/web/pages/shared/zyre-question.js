// One question of a vote or a talk, with its answers: see questions.py. No interface for other pages.
import { each, make } from "./page.js";
import { countAsPerson } from "./zyre-devices.js";
import { counted, stage, steady, toast, write } from "./zyre-kit.js";
import { keepAnswer } from "./zyre-rounds.js";

const MOST_WORDS = 3, LONGEST_WORD = 30, MOST_SHOWN = 60;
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

function choices({ options, kind, text }, answer) {
  const rows = options.map((option) => {
    const percent = make("span", { className: "percent" }), number = make("small"), bar = make("i"), mark = make("em");
    const toggled = (own) => (own.includes(option) ? own.filter((other) => other !== option) : [...own, option]);
    const onclick = () => answer((own) => (kind === "several" ? toggled(own) : option));
    const button = make("button", { onclick }, make("bdi", {}, option), make("b", {}, percent, number), bar, mark);
    return { option, button, percent, number, bar, mark };
  });
  const element = make("div", { className: `options ${kind}`, role: "group", ariaLabel: text }, ...rows.map(({ button }) => button));
  const draw = ({ counts, total, own, isClosed, right }) => rows.forEach(({ option, button, percent, number, bar, mark }) => {
    const part = `${Math.round((100 * counts.get(option)) / (total || 1))}%`;
    write(percent, part);
    write(number, counted(counts.get(option), "vote"));
    write(mark, right.includes(option) ? "Right" : "");
    bar.style.setProperty("--part", part);
    button.ariaPressed = own.includes(option);
    button.className = !right.length ? "" : right.includes(option) ? "right" : "wrong";
    if (isClosed !== button.wasClosed) button.disabled = button.wasClosed = isClosed;
  });
  return [element, draw];
}

/** `hide` is a function if this page may take an answer off all screens. */
function texts({ kind }, answer, hide) {
  const isWords = kind === "words", label = isWords ? "A word" : "Your answer";
  const input = make("input", { ariaLabel: label, placeholder: label, dir: "auto", maxLength: isWords ? 90 : 280, required: true, autocomplete: "off" });
  const form = make("form", { className: "row" }, input, make("button", { className: "main" }, "Send"));
  const list = make("ul", { className: `answers ${kind}`, ariaLabel: "Answers" });
  form.onsubmit = (event) => {
    event.preventDefault();
    const text = input.value.trim().normalize().replace(/\s+/g, " ");
    const words = text.toLowerCase().split(/[,;]/).map((word) => [...word.trim()].slice(0, LONGEST_WORD).join("")).filter(Boolean);
    if (text) answer((own) => (isWords ? [...new Set([...own, ...words])].slice(-MOST_WORDS) : text));
    input.value = "";
  };
  const item = (text) => make("li", { dir: "auto" }, hide ? make("button", { title: "Hide this answer", onclick: () => hide(text) }, text) : text);
  const arrange = hide ? steady(() => {}) : (items) => items;
  const draw = ({ counts, own, hidden }) => {
    const best = [...counts].filter(([text]) => !hidden.includes(text)).sort(([, one], [, other]) => other - one).slice(0, MOST_SHOWN), most = best[0]?.[1];
    each(list, arrange(best.map(([text]) => text).sort().map((id) => ({ id }))), ({ id }) => item(id), (item, { id: text, isGone }) => {
      if (item.classList.toggle("gone", Boolean(isGone))) return;
      if (isWords) item.style.fontSize = `${1 + (most > 1 ? (1.6 * (counts.get(text) - 1)) / (most - 1) : 0.3)}em`;
      item.classList.toggle("own", own.includes(text));
    });
  };
  return [make("div", {}, form, list), draw];
}

/** Shows a question in `parent`. Results appear after the own answer, on a stage, and at the end. Returns `update`,
 * which takes the question with its `result` or its `right` options, and `close`. */
export function showQuestion(parent, { room, state, question, isHost, onAnswer = () => {} }) {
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
    toast("The answer is hidden.", "Undo", () => state.set({ [`hidden ${question.id}`]: hidden().filter((other) => other !== text) }));
  };
  const [element, drawAnswers] = (question.options.length ? choices : texts)(question, answer, isHost && hide);

  const draw = () => {
    const own = listOf(answers.data[room.uuid]), [counts, number] = count(question, answers.tally.data);
    const isClosed = Boolean(question.result || question.right), isUnsure = room.unsent > 0 && own.length > 0;
    const isShown = own.length > 0 || isClosed || isOver || isHost || stage.matches;
    parent.classList.toggle("counts", isShown && (!question.isQuiz || isClosed || isOver)); // else all copy the majority
    parent.classList.toggle("unsure", isUnsure);
    drawAnswers({ counts, total: number, own, isClosed, right: question.right ?? [], hidden: hidden() });
    const mean = [...counts].reduce((sum, [option, votes]) => sum + option * votes, 0) / number;
    const noun = question.kind === "one" ? "vote" : "answer";
    write(total, isShown ? counted(number, noun) + (question.kind === "scale" && number ? `, on average ${mean.toFixed(1)}` : "") : "");
    const invitation = { several: "Tap all that apply.", words: `Send up to ${MOST_WORDS} words, with commas between them.`, text: "Your name is not shown." }[question.kind];
    write(status, isUnsure ? "Not counted yet: yours is on its way."
      : question.right && own.length ? (`${[...own].sort()}` === `${[...question.right].sort()}` ? "✓ Your answer is right." : "✗ Your answer is not right.")
      : isClosed || isOver ? "This is the result."
      : isHost && !question.options.length && !stage.matches ? "Tap an answer to hide it from all."
      : own.length ? "Yours counts. You can still change it."
      : isLeftBehind() ? "The host has begun a new round. Answer again."
      : stage.matches ? "" : (invitation ?? "Tap your choice."));
  };

  room.on("offline", ({ code }) => ((isOver = code === 4002), parent.contains(element) && draw()));
  room.on("refused", ({ what }) => (isOver ||= !what)); // the link has expired
  room.on("welcome", () => (isOver = false));
  parent.classList.add("question");
  parent.replaceChildren(element, total, status);
  const timer = setInterval(draw, 250), ends = [room.subscribe(draw), () => clearInterval(timer)];
  return { update: (newer) => ((question = newer), draw()), close: () => ends.forEach((end) => end()) };
}
