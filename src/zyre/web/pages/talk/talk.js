// A talk: follows the speaker's slide and question in the shared state. See program.py for the calls.
import { enter, explain, find, format, t } from "./page.js";
import { drawStagedQuestion, showRoomQuestions } from "./room-questions.js";
import { showSlide, wordsOf } from "./slide.js";
import { isStage, onSwipe, Stage, write } from "./zyre-kit.js";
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
const [keys, questionForm, stepping, removing] = isHost
  ? await Promise.all([import("./keys.js"), import("./question-form.js"), import("./steps.js"), import("./removed.js")])
  : [];
const stage = new Stage();

/** @type {Slide[]} */
let slides = [];
/** @type {{ key: string, close: () => void } | undefined} */
let shownSlide;
/** @type {({ id: string } & ReturnType<typeof showQuestion>) | undefined} */
let shownQuestion;
let lastLoad = 0;

/**
 * Returns a function that gives a part of the page. Its first call starts to load the part, which is then drawn.
 * @template Part
 * @param {() => Promise<Part>} load
 */
function onDemand(load) {
  /** @type {Part | undefined} */
  let part;
  let isLoading = false;
  const use = (/** @type {Part} */ loaded) => {
    part = loaded;
    draw();
  };
  return () => {
    if (!isLoading) load().then(use, () => (isLoading = false)); // the computer may be away
    isLoading = true;
    return part;
  };
}

const films = onDemand(() => import("./film.js"));
const words = onDemand(() => import("./words.js"));
const quiz = onDemand(async () => (await import("./quiz.js")).showQuiz(room, state, place, removed?.hide));
const projector = onDemand(async () => {
  const { arrangeProjector, styled } = await import("./projector.js");
  await styled;
  return arrangeProjector;
});
let hasQuiz = false;

const currentIndex = () => Math.max(0, Math.min(state.data.slide ?? 0, slides.length - 1));

/** Returns the questions of a slide: that of the file, and then the typed ones. @returns {Poll[]} */
function polls(index = currentIndex()) {
  const { question, right = [], typed = [] } = slides[index] ?? {};
  return question ? [{ question, right }, ...typed] : typed;
}

/** Returns the question that is shown, or one that is `step` places from it. @returns {Poll | undefined} */
function poll(step = 0) {
  const index = polls().findIndex(({ question }) => question.id === state.data.question);
  return polls()[Math.max(0, index) + step];
}

/** Whether the talk begins with a quiz, which stays covered until the room has joined and the speaker starts it. */
function isLobby() {
  const { id, isQuiz } = poll()?.question ?? {};
  return (
    currentIndex() === 0 && Boolean(isQuiz) && !["open", "right", "result"].some((key) => state.data[`${key} ${id}`])
  );
}

const place = { slides: () => slides, currentIndex, polls, poll, isLobby };
const steps = stepping?.makeSteps(room, state, place);
const removed = removing?.offerRemoved(room, state, place);

/** @param {Slide} slide */
function drawSlide(slide) {
  const player = slide.html.includes("<video") ? films() : undefined;
  const key = JSON.stringify([
    currentIndex(),
    slide.html,
    slide.notes,
    slide.files,
    slide.pdf,
    format.language,
    !player,
  ]);
  if (key !== shownSlide?.key) {
    shownSlide?.close();
    shownSlide = { key, close: showSlide(room, state, slide, currentIndex() + 1 < slides.length, player) };
  }
  write(find("#problem"), slide.problem ? t("former-slides", { problem: explain(slide.problem) }) : "");
  find("#problem").hidden = !slide.problem;
}

/** @param {Slide} slide */
function drawQuestion(slide) {
  const isReady = !isLobby() && poll() && (poll()?.question.options.length || words());
  const question = isReady ? poll()?.question : undefined;
  const isTyped = Boolean(question && question !== slide.question);
  find("#poll").hidden = !question;
  find("#slide").hidden = isLobby() && poll()?.question === slide.question;
  find("#typed-title").hidden = !isTyped;
  find("#remove").hidden = !(isTyped && isHost) || Boolean(state.data.board);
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
        onDraw: drawControls,
        showTexts: (
          /** @type {Poll["question"]} */ asked,
          /** @type {Parameters<typeof import("./words.js").showTexts>[1]} */ answer,
        ) => words()?.showTexts(asked, answer, removed && ((text) => removed.hide(asked.id, text))),
        labelOf: isTyped ? undefined : wordsOf(slide),
      }),
    };
    if (isTyped) find("#poll").scrollIntoView({ block: "nearest" });
  }
  if (question) shownQuestion?.update(question);
}

/** Draws the parts that depend on the answers, too. */
function drawControls() {
  steps?.draw();
  if (hasQuiz) quiz()?.();
}

function draw() {
  const slide = slides[currentIndex()];
  const waitsForStage = isStage() && !projector() && !shownSlide;
  if (!slide || waitsForStage) return;
  // Once the talk is underway, load what later slides need. The computer may fail, and another one take over.
  if (isHost || state.data.slide !== undefined) for (const part of [films, words]) part();
  stage.isUnderway = find("#room").classList.toggle("has-begun", currentIndex() > 0 || Boolean(state.data.board));
  find("#back").hidden = find("#next").hidden = find("#new").hidden = !isHost;
  drawSlide(slide);
  drawQuestion(slide);
  drawStagedQuestion(state);
  drawControls();
  removed?.draw();
  if (isHost || isStage()) projector()?.();
  document.title = (!slide.isExample && !slides[0].question?.isQuiz && slides[0].title) || t("title");
  write(find("h1"), document.title);
  find("h1").classList.toggle("long", document.title.length > LONG_TITLE);
  write(find("#number"), `${format.number(currentIndex() + 1)} / ${format.number(slides.length)}`);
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
  hasQuiz ||= slides.some((_, index) => polls(index).some(({ question }) => question.isQuiz));
  draw();
}

/** Starts the film of the slide, unless it has run already. Returns whether it did. */
function startFilm() {
  const play = !state.data.film && !state.data.staged && find(".film .play");
  if (play) play.click();
  return Boolean(play);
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
onSwipe(find("#slide"), (/** @type {number} */ step) => steps?.turn(format.isRightToLeft ? -step : step));
for (const type of ["zyre-language", "resize"]) addEventListener(type, draw);
if (steps) keys?.followKeys({ ...steps, startFilm }, state);
questionForm?.offerQuestionForm(room, currentIndex);
showRoomQuestions(room, state);
stage.followAudience(room, state);
