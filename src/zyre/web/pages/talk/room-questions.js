// The questions of the room to the speaker, with the most liked first.
// The speaker puts one on the stage with the key `staged` of the state, which guests cannot write. That key has a copy
// of the text, because a guest could rewrite the own question while the room looks at it.
import { each, find, format, make, t, translated } from "./page.js";
import { actsOn, isStage, steady, toast, write } from "./zyre-kit.js";

/** @typedef {{ id: string, text: string, count: number, isGone?: boolean }} Asked */

/** Characters of a question that are shown; the form accepts no more. */
const LONGEST = 280;

/** A removed question stays in the state, for the result and for undoing. @param {string} id */
export const removalKey = (id) => `removed ${id.slice(0, 60)}`;

/** Shows the question that the speaker has put on the stage, if any. @param {import("./slide.js").State} state */
export function drawStagedQuestion(state) {
  const { staged } = state.data;
  const isNew = staged && find("#staged").hidden;
  find("#staged").hidden = !staged;
  find("#content").classList.toggle("has-staged", Boolean(staged));
  write(find("#staged bdi"), staged?.text ?? "");
  if (isNew) scrollTo(0, 0);
}

/**
 * @param {import("./slide.js").Room} room
 * @param {import("./slide.js").State} state
 */
export function showRoomQuestions(room, state) {
  const isHost = room.page?.isHost;
  const asked = state.map("asked");
  const likes = state.map("likes");
  const arrange = steady(draw);

  /** @param {string} id */
  const isStaged = (id) => state.data.staged?.id === id;

  /** @param {Asked} question */
  function speakerButtons({ id, text }) {
    const toggleStaged = () => {
      state.set({ staged: isStaged(id) ? undefined : { id, text } });
      if (isStage()) find("#asking").close(); // it would cover the question
    };
    const remove = () => {
      if (isStaged(id)) state.set({ staged: undefined });
      state.set({ [removalKey(id)]: true });
      toast(t("removed"), t("question-undo"), () => state.set({ [removalKey(id)]: undefined }));
    };
    return [
      make("button", { className: "show", "data-icon": "presentation", onclick: toggleStaged }),
      translated(make("button", { "data-icon": "trash-2", onclick: remove }), "remove", {}, "aria-label"),
    ];
  }

  /** @param {Asked} question */
  function create(question) {
    const own = `${room.uuid} ${question.id}`;
    const toggle = () => likes.set({ [own]: likes.data[own] ? undefined : true });
    const like = make("button", { className: "like", "data-icon": "thumbs-up", onclick: toggle });
    return make("li", {}, make("bdi", {}, question.text), ...(isHost ? speakerButtons(question) : []), like);
  }

  /** @param {HTMLElement} item @param {Asked} question */
  function update(item, { id, count, isGone }) {
    const like = /** @type {HTMLElement} */ (item.lastElementChild);
    item.classList.toggle("gone", Boolean(isGone));
    item.classList.toggle("is-staged", isStaged(id));
    if (isHost) write(item.querySelector(".show"), isStaged(id) ? t("unstage") : t("stage"));
    write(like, format.number(count));
    like.title = t("like");
    like.setAttribute("aria-label", `${like.title}: ${like.textContent}`);
    like.setAttribute("aria-pressed", String(`${room.uuid} ${id}` in likes.data));
  }

  function draw() {
    const counts = likes.tally.data.names;
    const all = Object.entries(asked.data)
      .filter(([id]) => !state.data[removalKey(id)])
      .map(([id, text]) => ({ id, text: `${text}`.slice(0, LONGEST), count: counts.get(id) ?? 0 }))
      .sort((one, other) => other.count - one.count);
    each(find("#asked"), arrange(all, !find("#asking").open), create, update);
    for (const [row, bin] of find("#asked").querySelectorAll('[data-icon="trash-2"]').entries()) actsOn(bin, row);
    const label = isHost ? t("questions") : t("ask-speaker");
    write(find("#ask"), all.length ? `${label} (${format.number(all.length)})` : label);
  }

  addEventListener("zyre-language", draw);
  state.subscribe(draw);
  asked.subscribe(draw);
  likes.tally.subscribe(draw);
  find("#ask").onclick = () => {
    draw();
    find("#asking").showModal();
  };
  find("#done").onclick = () => find("#asking").close();
  find("#asking form").onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const input = find("#asking input");
    const id = `${room.clock.now().toFixed(3)}-${Math.random().toString(36).slice(2, 6)}`;
    if (input.value.trim()) asked.set({ [id]: input.value.trim() });
    input.value = "";
  };
}
