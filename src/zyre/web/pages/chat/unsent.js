// Shows which messages of this browser the computer has not confirmed.
import { make, translated } from "./page.js";

/** @import { Room } from "./zyre.js" */

export const KEEP = 86400; // seconds for which a later page sends a message without asking
const USUAL = 300; // ms in which a confirmation usually arrives

/** @param {HTMLElement} item */
const markUnsent = (item) => translated(item, "unsent", {}, "data-unsent").classList.add("unsure");

/** @type {(room: Room, item: HTMLElement) => Promise<void>} */
export async function markUntilSent(room, item) {
  const timer = setTimeout(() => markUnsent(item), room.online ? USUAL : 0);
  // A page that was refused can be admitted again.
  const sent = async () => {
    await room.sent().catch(() => new Promise((resolve) => room.on("welcome", resolve)).then(sent));
  };
  await sent();
  clearTimeout(timer);
  item.classList.remove("unsure");
}

/**
 * Offers the messages of earlier pages that the room does not send by itself.
 * @param {Room} room
 * @param {(item: HTMLElement) => void} add
 * @param {(text: string) => void} send
 */
export function showUnsent(room, add, send) {
  room.on("refused", ({ what, text }) => {
    if (what !== "shout" || !text) return;
    const button = translated(make("button"), "send-again");
    const item = make("div", { className: "said own" }, make("div", { dir: "auto" }, text), button);
    button.onclick = () => {
      item.remove();
      send(text);
    };
    markUnsent(item);
    add(item);
  });
  const doubt = make("div", { className: "event soft" });
  room.on("repeated", ({ what }) => what === "shout" && add(translated(doubt, "repeated")));
}
