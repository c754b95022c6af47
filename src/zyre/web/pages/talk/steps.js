// What Next and Back do on the speaker's pages. The keys that open and close a question are those of ballots.py.
//
// A quiz has these steps: the countdown, the solution, and the leaderboard or podium. The key `revealed` names the quiz
// while the speaker has not left it since its solution, and only then does Back open it again. Otherwise, paging
// backwards would open every quiz on the way.
import { find, t } from "./page.js";
import { actsOn, hasSettled, write } from "./zyre-kit.js";

/** @typedef {import("./slide.js").Poll} Poll */
/** @typedef {{ label?: string, act: () => unknown, decides?: boolean }} Step */

/**
 * @param {import("./slide.js").Room} room
 * @param {import("./slide.js").State} state
 * @param {import("./slide.js").Place} place
 */
export function makeSteps(room, state, { slides, currentIndex, polls, poll, isLobby }) {
  /** @type {Set<Element>} */
  const guarded = new Set();

  /** @param {string} name @param {Poll | undefined} one */
  const keyOf = (name, one) => one && state.data[`${name} ${one.question.id}`];

  /** @param {Poll} one */
  function opening({ question: { id, isQuiz, seconds = 0 } }) {
    const countdown = isQuiz && { [`open ${id}`]: { seconds, at: room.clock.now() }, [`right ${id}`]: undefined };
    return { [`ended ${id}`]: undefined, ...countdown };
  }

  function closing() {
    const current = poll();
    return current && !isLobby() && !keyOf("ended", current) ? { [`ended ${current.question.id}`]: true } : {};
  }

  /** @param {number} slide @param {Poll} [chosen] */
  function show(slide, chosen) {
    const target = chosen ?? polls(slide)[0];
    const waits = slide === 0 && !chosen && target?.question.isQuiz && !keyOf("open", target);
    const opens = target && !waits && !keyOf("right", target);
    const switching = target === undefined || target.question.id !== poll()?.question.id;
    state.set({
      ...{ slide, question: chosen?.question.id },
      ...{ staged: undefined, board: undefined, end: undefined, revealed: undefined },
      ...(!chosen && { film: undefined }),
      ...(switching && { ...closing(), ...(opens && opening(target)) }),
    });
  }

  /** @param {Poll} one */
  const open = (one) => state.set({ slide: currentIndex(), revealed: undefined, end: undefined, ...opening(one) });

  /** @param {Poll} one */
  const reveal = ({ question: { id }, right }) => state.set({ [`right ${id}`]: right, revealed: id });

  function finish() {
    const board = state.data.leaders ? "podium" : undefined;
    if (!state.data.end) state.set({ slide: currentIndex(), end: true, board, ...closing() });
  }

  /** @param {Poll} one */
  const hasAnswers = (one) =>
    Boolean(keyOf("result", one)?.guests ?? state.map(`answers ${one.question.id}`).tally.data.guests);

  /** A result that is older than the countdown is about to be deleted. @param {Poll} one */
  const hasClosed = (one) => Boolean(keyOf("ended", one)) || keyOf("result", one)?.at / 1e6 > keyOf("open", one)?.at;

  /** A typed quiz is never the last one for sure, because the speaker may type another. @param {Poll} one */
  const isLastQuiz = (one) =>
    one.question === slides()[currentIndex()].question &&
    !slides().some((_, index) =>
      polls(index).some(({ question }) => index >= currentIndex() && question.isQuiz && question !== one.question),
    );

  /** @returns {Step | undefined} */
  function onward() {
    const other = poll(1);
    if (other) return { label: t("next-question"), act: () => show(currentIndex(), other) };
    return slides()[currentIndex() + 1] && { label: t("next"), act: () => show(currentIndex() + 1) };
  }

  /** @returns {Step} */
  function next() {
    const { staged, board, revealed, leaders, end } = state.data;
    const [current, further] = [poll(), onward()];
    if (staged) return { label: t("show-slide"), act: () => state.set({ staged: undefined }) };
    const last = { label: leaders && board !== "podium" ? t("show-podium") : t("end"), act: finish, decides: true };
    if (!current?.right.length || end) return further ?? last;
    if (isLobby()) return { label: t("start-quiz"), act: () => open(current), decides: true };
    if (!keyOf("right", current)) {
      if (hasAnswers(current)) return { label: t("show-answer"), act: () => reveal(current), decides: true };
      return { label: t("skip"), act: (further ?? last).act, decides: true };
    }
    if (revealed !== current.question.id) return further ?? last;
    if (!further || board || !leaders) return { ...(further ?? last), decides: true };
    const [label, view] = isLastQuiz(current) ? [t("show-podium"), "podium"] : [t("show-ranking"), "ranking"];
    return { label, act: () => state.set({ board: view }), decides: true };
  }

  /** @returns {Step} */
  function back() {
    const { staged, board, revealed, end } = state.data;
    const [current, other] = [poll(), poll(-1)];
    if (staged) return { act: () => state.set({ staged: undefined }) };
    if (board) return { label: "board", act: () => state.set({ board: undefined, end: undefined }), decides: true };
    const reopens = keyOf("right", current) ? revealed === current?.question.id : current && hasClosed(current);
    if (current && reopens) return { label: "reopen", act: () => open(current), decides: true };
    if (other) return { act: () => show(currentIndex(), other) };
    return { act: () => (currentIndex() || end) && show(Math.max(0, currentIndex() - 1)) };
  }

  /** The action that neither Next nor Back offers at the moment. @returns {Step | undefined} */
  function aside() {
    const current = poll();
    if (!current?.right.length || isLobby() || state.data.board) return undefined;
    if (keyOf("right", current) || (hasClosed(current) && hasAnswers(current))) {
      return { label: t("reopen"), act: () => open(current), decides: true };
    }
    return hasAnswers(current) ? undefined : { label: t("show-answer"), act: () => reveal(current), decides: true };
  }

  /** Slides without a decision turn as fast as the speaker taps. @param {Element} button @param {Step} [step] */
  function guard(button, step) {
    if (step?.decides) guarded.add(button);
    if (guarded.has(button)) actsOn(button, step?.decides ? `${step.label} ${poll()?.question.id}` : "");
  }

  function draw() {
    if (!slides().length) return;
    const [forward, third] = [next(), aside()];
    write(find("#next"), forward.label);
    write(find("#aside"), third?.label ?? "");
    find("#aside").hidden = !third;
    guard(find("#next"), forward);
    guard(find("#back"), back());
    guard(find("#aside"), third);
  }

  /** @param {number} step */
  function turn(step) {
    if (!slides().length || find("dialog[open]") || !hasSettled(find(step > 0 ? "#next" : "#back"))) return;
    (step > 0 ? next() : back()).act();
    draw();
  }

  /** @param {number} index */
  function jump(index) {
    if (slides().length) show(Math.max(0, Math.min(index, slides().length - 1)));
  }

  find("#back").onclick = () => turn(-1);
  find("#next").onclick = () => turn(1);
  find("#aside").onclick = () => aside()?.act();
  return { draw, turn, jump };
}
