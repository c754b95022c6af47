// The speaker's list of all that was removed or hidden: typed questions, guests' questions, answers and names.
import { each, find, format, make, t, translated } from "./page.js";
import { removalKey } from "./room-questions.js";
import { actsOn, toast, trying, write } from "./zyre-kit.js";

/** @typedef {{ id: string, text: string, restore: () => unknown }} Removed */

/** Characters that are shown of each entry. */
const LONGEST = 280;

/**
 * @param {import("./slide.js").Room} room
 * @param {import("./slide.js").State} state
 * @param {import("./slide.js").Place} place
 */
export function offerRemoved(room, state, { slides, poll }) {
  const asked = state.map("asked");

  /** @param {string} question */
  const restoreTyped = (question) => room.call("remove", { question, is_removed: false });

  /** @param {string} key @param {string} text */
  const unhide = (key, text) =>
    state.set({ [key]: state.data[key]?.filter((/** @type {string} */ other) => other !== text) });

  /** Takes a text off all screens. @param {string} list the id of a question, or "names" @param {string} text */
  function hide(list, text) {
    const key = `hidden ${list}`;
    state.set({ [key]: [...new Set([...(state.data[key] ?? []), text])] });
    toast(list === "names" ? t("name-hidden") : t("question-hidden"), t("question-undo"), () => unhide(key, text));
  }

  /** @returns {Removed[]} */
  function entries() {
    const typed = slides().flatMap(({ removed = [] }) => removed);
    const lists = Object.entries(state.data).filter(([key]) => key.startsWith("hidden "));
    return [
      ...typed.map(({ id, text }) => ({ id, text, restore: () => restoreTyped(id) })),
      ...lists.flatMap(([key, texts]) =>
        texts.map((/** @type {string} */ text) => ({ id: `${key} ${text}`, text, restore: () => unhide(key, text) })),
      ),
      ...Object.entries(asked.data)
        .filter(([id]) => state.data[removalKey(id)])
        .map(([id, text]) => ({ id, text: `${text}`, restore: () => state.set({ [removalKey(id)]: undefined }) })),
    ];
  }

  /** @param {Removed} entry */
  const create = ({ text, restore }) =>
    make(
      "li",
      {},
      make("bdi", {}, text.slice(0, LONGEST)),
      translated(make("button", { onclick: trying(restore) }), "restore"),
    );

  function draw() {
    const all = entries();
    each(find("#removed-list"), all, create);
    for (const [index, button] of find("#removed-list").querySelectorAll("button").entries()) actsOn(button, index);
    write(find("#show-removed"), `${t("removed-title")} (${format.number(all.length)})`);
    find("#show-removed").hidden = !all.length;
    if (!all.length) find("#removed").close();
    actsOn(find("#remove"), poll()?.question.id);
  }

  find("#remove").onclick = trying(async () => {
    const question = poll()?.question.id ?? "";
    await room.call("remove", { question });
    const undo = () => restoreTyped(question);
    toast(t("removed"), t("question-undo"), trying(undo));
  });
  find("#show-removed").onclick = () => find("#removed").showModal();
  find("#removed .stays").onclick = () => find("#removed").close();
  return { draw, hide };
}
