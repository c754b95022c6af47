// Says which guest has added a picture, and when it was taken. bylines.py writes the notes about the guests.
import { find, format, make, remembered, t } from "./page.js";
import { trying, write } from "./zyre-kit.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */
/** @typedef {{uuid: string, name: string, time: number}} Note */

/**
 * Returns what the clock showed where a picture was taken, with as much of the date as differs from today.
 * @param {import("./times.js").Moment} moment
 */
function timeText([seconds, offset]) {
  const now = new Date();
  const here = -60 * new Date(1000 * seconds).getTimezoneOffset();
  const then = new Date(1000 * (seconds + (offset ?? here) - here));
  if (then.getFullYear() !== now.getFullYear()) return format.date(then, { dateStyle: "medium" });
  if (then.toDateString() === now.toDateString()) return format.date(then, { timeStyle: "short" });
  return format.date(then, { day: "numeric", month: "short", hour: "numeric", minute: "2-digit" });
}

export class Bylines {
  #button = make("button", { id: "sign", onclick: () => this.#ask() });
  #room;
  #state;
  #times;

  /**
   * @param {import("./zyre.js").Room} room
   * @param {import("./zyre.js").State<any>} state
   * @param {import("./times.js").Times} times
   */
  constructor(room, state, times) {
    this.#times = times;
    this.#room = room;
    this.#state = state;
    find("#sign-cancel").onclick = () => find("#signing").close();
    find("#signing form").onsubmit = trying(() => room.call("sign", { name: find("#author").value }));
  }

  /** Offers a name to a guest that has added pictures. The wall asks for none, so that sending takes one tap. */
  update() {
    const note = this.#ownNote();
    if (!note) return this.#button.remove();
    write(this.#button, this.#nameIn(note) ? t("change-name") : t("add-name"));
    if (!this.#button.isConnected) find("#sent").after(this.#button);
  }

  /** Fills an element. A file that no guest has added gets only its time. @param {Element} line @param {Photo} photo */
  draw(line, photo) {
    if (!line.children.length) line.append(make("bdi"), make("time"));
    const note = this.#noteOf(photo);
    write(line.children[0], note ? this.#nameIn(note) || t("a-guest") : "");
    write(line.children[1], timeText(this.#times.of(photo)));
  }

  /** Whether this guest has added a picture. @param {Photo} photo */
  isOwn(photo) {
    return this.#noteOf(photo)?.uuid === this.#room.uuid;
  }

  /** Whether this guest has ever added a picture. */
  get hasAdded() {
    return Boolean(this.#ownNote());
  }

  /** @param {Photo} photo @returns {Note | undefined} */
  #noteOf(photo) {
    return this.#state.data[`added ${this.#times.keyOf(photo)}`];
  }

  #ownNote() {
    return Object.values(this.#state.data).find((note) => note?.uuid === this.#room.uuid);
  }

  /** @param {Note | undefined} note */
  #nameIn(note) {
    const name = note && (this.#state.data[`name ${note.uuid}`] ?? note.name);
    return typeof name === "string" ? name : "";
  }

  #ask() {
    find("#author").value = this.#nameIn(this.#ownNote()) || remembered("zyre-name");
    find("#signing").showModal();
  }
}
