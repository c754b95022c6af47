// A talk: follows the speaker's slide and question in the shared state. See program.py for the calls.
import { enter, explain, find, format, t } from "./page.js";
import { arrangeProjector } from "./projector.js";
import { drawStagedQuestion, showRoomQuestions } from "./room-questions.js";
import { showSlide, wordsOf } from "./slide.js";
import { keysAmong } from "./words.js";
import { onSwipe, Stage, toast, trying, write } from "./zyre-kit.js";
import { showQuestion } from "./zyre-question.js";
import { reported } from "./zyre-safari.js";

/** @typedef {import("./slide.js").Slide} Slide */
/** @typedef {import("./slide.js").Poll} Poll */

/** Characters of a title that fit beside the buttons of a phone. */
const LONG_TITLE = 20;

const room = await enter({ asks: false, crowd: true });
const state = await reported(room.state());
const isHost = Boolean(room.page?.isHost);
/** The phones of the room never load these modules. */
const [keys, questionForm] = isHost ? await Promise.all([import("./keys.js"), import("./question-form.js")]) : [];
const stage = new Stage();

/** @type {Slide[]} */
let slides = [];
/** @type {{ key: string, close: () => void } | undefined} */
let shownSlide;
/** @type {({ id: string } & ReturnType<typeof showQuestion>) | undefined} */
let shownQuestion;
let lastLoad = 0;

const currentIndex = () => Math.max(0, Math.min(state.data.slide ?? 0, slides.length - 1));

/** Returns the questions of the current slide: that of the file, and then the typed ones. @returns {Poll[]} */
function polls() {
  const { question, right = [], typed = [] } = slides[currentIndex()];
  return question ? [{ question, right }, ...typed] : typed;
}

/** Returns the question that is shown, or one that is `step` places from it. @returns {Poll | undefined} */
function poll(step = 0) {
  const place = polls().findIndex(({ question }) => question.id === state.data.question);
  return polls()[Math.max(0, place) + step];
}

/** Returns the current quiz, if the room does not know its answer yet. */
function openQuiz() {
  const current = poll();
  return current?.right.length && !state.data[`right ${current.question.id}`] ? current : undefined;
}

function nextLabel() {
  if (state.data.staged) return t("show-slide");
  if (openQuiz()) return t("show-answer");
  if (poll(1)) return t("next-question");
  return currentIndex() + 1 < slides.length ? t("next") : t("end");
}

/** @param {Slide} slide */
function drawSlide(slide) {
  const key = JSON.stringify([currentIndex(), slide.html, slide.notes, slide.files, slide.pdf, format.language]);
  if (key !== shownSlide?.key) {
    shownSlide?.close();
    shownSlide = { key, close: showSlide(room, state, slide, currentIndex() + 1 < slides.length) };
  }
  write(find("#problem"), slide.problem ? t("former-slides", { problem: explain(slide.problem) }) : "");
  find("#problem").hidden = !slide.problem;
}

/** @param {Slide} slide */
function drawQuestion(slide) {
  const question = poll()?.question;
  const isTyped = Boolean(question && question !== slide.question);
  find("#poll").hidden = !question;
  find("#typed-title").hidden = !isTyped;
  find("#remove").hidden = !(isTyped && isHost);
  find("#content").classList.toggle("has-typed", isTyped);
  write(find("#typed-title"), isTyped ? question?.text : "");
  if (question?.id !== shownQuestion?.id) {
    shownQuestion?.close();
    find("#question").replaceChildren();
    shownQuestion = question && {
      id: question.id,
      ...showQuestion(find("#question"), {
        room,
        state,
        question,
        isHost,
        keysAmong,
        labelOf: isTyped ? undefined : wordsOf(slide),
      }),
    };
    if (isTyped) find("#poll").scrollIntoView({ block: "nearest" });
  }
  if (question) shownQuestion?.update({ ...question, right: state.data[`right ${question.id}`] });
}

function draw() {
  const slide = slides[currentIndex()];
  if (!slide) return;
  stage.isUnderway = find("#room").classList.toggle("has-begun", currentIndex() > 0);
  find("#back").hidden = find("#next").hidden = find("#new").hidden = !isHost;
  drawSlide(slide);
  drawQuestion(slide);
  drawStagedQuestion(state);
  arrangeProjector();
  document.title = (!slide.isExample && slides[0].title) || t("title");
  write(find("h1"), document.title);
  find("h1").classList.toggle("long", document.title.length > LONG_TITLE);
  write(find("#number"), `${format.number(currentIndex() + 1)} / ${format.number(slides.length)}`);
  write(find("#next"), nextLabel());
}

async function load() {
  const thisLoad = ++lastLoad;
  /** @type {Slide[]} */
  const fresh = await room.call("slides");
  if (thisLoad !== lastLoad) return;
  // Another computer tells only its own host the notes and the answers, and lacks the typed questions.
  const hasTyped = fresh.some(({ typed }) => typed);
  slides = fresh.map((slide, index) => {
    if (slides[index]?.html !== slide.html) return slide;
    const { notes, right, typed } = slides[index];
    return { notes, right, typed: hasTyped ? [] : typed, ...slide };
  });
  draw();
}

/** @param {number} step */
function turn(step) {
  if (!isHost || !slides.length || find("dialog[open]")) return;
  const quiz = openQuiz();
  const other = poll(step);
  const slide = currentIndex() + step;
  if (state.data.staged) state.set({ staged: undefined });
  else if (step > 0 && quiz) state.set({ [`right ${quiz.question.id}`]: quiz.right });
  else if (other) state.set({ question: other.question.id });
  else if (slides[slide]) jump(slide);
  else state.set({ slide: currentIndex() });
}

/** @param {number} index */
function jump(index) {
  const slide = Math.max(0, Math.min(index, slides.length - 1));
  if (slides.length) state.set({ slide, question: undefined, film: undefined, staged: undefined });
}

/** Starts the film of the slide, unless it has run already. Returns whether it did. */
function startFilm() {
  const play = !state.data.film && !state.data.staged && find(".film .play");
  if (play) play.click();
  return Boolean(play);
}

async function removeQuestion() {
  const question = poll()?.question.id;
  await room.call("remove", { question });
  const undo = () => room.call("remove", { question, is_removed: false });
  toast(t("removed"), t("question-undo"), trying(undo));
}

/** After a restart of the computer, the speaker's page continues where it was. */
function repeatSlide() {
  let reached = 0;
  state.subscribe(({ slide }) => {
    if (slide === undefined && reached) state.set({ slide: reached });
    else reached = slide;
  });
}

document.body.classList.toggle("is-host", isHost);
state.subscribe((_, changes) => (changes.some(({ key }) => key === "version") ? load() : draw()));
room.on("welcome", load);
if (isHost) repeatSlide();
find("#back").onclick = () => turn(-1);
find("#next").onclick = () => turn(1);
find("#remove").onclick = trying(removeQuestion);
onSwipe(find("#slide"), (/** @type {number} */ step) => turn(format.isRightToLeft ? -step : step));
addEventListener("zyre-language", draw);
keys?.followKeys({ turn, jump, startFilm }, state);
questionForm?.offerQuestionForm(room, currentIndex);
showRoomQuestions(room, state);
stage.followAudience(room, state);
