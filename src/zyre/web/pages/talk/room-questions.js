// The questions of the room to the speaker, with the most liked first.
import { each, find, format, make, t, translated } from "./page.js";
import { steady, write } from "./zyre-kit.js";

/** @typedef {{ id: string, text: string, count: number, isGone?: boolean }} Asked */

/** Characters of a question that are shown; the form accepts no more. */
const LONGEST = 280;

/**
 * @param {import("./slide.js").Room} room
 * @param {import("./slide.js").State} state
 */
export function showRoomQuestions(room, state) {
  const isHost = room.page?.isHost;
  const asked = state.map("asked");
  const likes = state.map("likes");
  const arrange = steady(draw);

  /** @param {Asked} question */
  function create({ id, text }) {
    const own = `${room.uuid} ${id}`;
    const toggle = () => likes.set({ [own]: likes.data[own] ? undefined : true });
    const like = make("button", { className: "like", title: t("like"), onclick: toggle });
    const remove = make("button", { hidden: !isHost, onclick: () => asked.set({ [id]: undefined }) });
    return make("li", {}, make("bdi", {}, text), translated(remove, "remove"), like);
  }

  /** @param {HTMLElement} item @param {Asked} question */
  function update(item, { id, count, isGone }) {
    item.classList.toggle("gone", Boolean(isGone));
    write(item.lastElementChild, `▲ ${format.number(count)}`);
    item.lastElementChild?.setAttribute("aria-pressed", String(`${room.uuid} ${id}` in likes.data));
  }

  function draw() {
    const counts = likes.tally.data.names;
    const all = Object.entries(asked.data)
      .map(([id, text]) => ({ id, text: `${text}`.slice(0, LONGEST), count: counts.get(id) ?? 0 }))
      .sort((one, other) => other.count - one.count);
    each(find("#asked"), arrange(all, !find("#asking").open), create, update);
    const label = isHost ? t("questions") : t("ask-speaker");
    write(find("#ask"), all.length ? `${label} (${format.number(all.length)})` : label);
  }

  addEventListener("zyre-language", draw);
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
