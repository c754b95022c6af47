// The trash of the photo wall and the review: see removed_photos.py. No interface for other pages.
import { each, find, format, make, t } from "./page.js";
import { actsOn, trying, write } from "./zyre-kit.js";

/** @typedef {{ticket: string, name: string, time: number, isVersion: boolean}} Removed */

/** Rows that the list gets at a time. It grows when its end comes into sight. */
const ROWS = 50;
const STYLE = `
#removed { width: 28em; padding: 0; text-align: start; }
#removed > div { position: sticky; top: 0; z-index: 1; display: flex; align-items: center; background: var(--card); }
#removed > :is(div, p) { margin: 0; padding: .8em 1em; }
#removed > p { padding-top: 0; }
#removed h2 { flex: 1; margin: 0; font-size: 1.2em; }
#removed li { display: flex; flex-wrap: wrap; align-items: center; gap: .4em .7em; padding: .5em 1em; }
#removed li { border-top: 1px solid var(--line); }
#removed img { flex: none; width: 3.6em; height: 3.6em; margin: 0; background: var(--line); object-fit: cover; }
#removed li div { flex: 1 1 5em; display: grid; justify-items: start; line-height: 1.25; }
#removed li button { margin-inline-start: auto; }`;

/**
 * Shows the photos that this guest may restore.
 * @param {import("./zyre.js").Room} room
 * @param {Record<"title" | "restore" | "version" | "kept" | "empty", string>} texts
 * @param {(name: string) => void} onRestored
 */
export async function showRemovedPhotos(room, texts, onRestored) {
  /** @type {Removed[]} */
  let photos = await room.call("removed");
  if (find("#removed")) return;
  let rows = ROWS;
  const list = make("ul");
  const hint = make("p", { className: "soft", role: "status" });
  const close = make("button", { className: "stays", "data-icon": "x", "aria-label": t("zyre-close", {}, "Close") });
  const top = make("div", {}, make("h2", { id: "removed-title" }, texts.title), close);
  const dialog = make("dialog", { id: "removed", "aria-labelledby": "removed-title" }, top, hint, list);

  /** @param {string} ticket */
  const restore = async (ticket) => {
    onRestored(await room.call("restore", { ticket }));
    photos = photos.filter((photo) => photo.ticket !== ticket);
    close.focus(); // or a second press of OK would restore the next photo
    draw();
  };

  /** @param {Removed} photo */
  const makeRow = ({ ticket, name, time, isVersion }) => {
    const picture = make("img", { loading: "lazy", alt: "", src: room.address("removed_preview", { ticket }) });
    const when = format.date(new Date(1000 * time), { dateStyle: "medium", timeStyle: "short" });
    const notes = [when, ...(isVersion ? [texts.version] : [])];
    const lines = [make("bdi", {}, name.slice(name.lastIndexOf("/") + 1))];
    lines.push(...notes.map((note) => make("span", { className: "soft" }, note)));
    const button = make("button", { onclick: trying(() => restore(ticket)) }, texts.restore);
    return make("li", { title: name }, picture, make("div", {}, ...lines), button);
  };

  const draw = () => {
    write(hint, photos.length ? texts.kept : texts.empty);
    const items = photos.slice(0, rows).map((photo) => ({ ...photo, id: photo.ticket }));
    each(list, items, makeRow);
    // The dialog is centred, so each row moves when any other one leaves.
    for (const button of Array.from(list.querySelectorAll("button"))) actsOn(button, photos.length);
  };

  actsOn(close, ""); // a double tap on it must not reach the page behind the dialog
  close.onclick = () => dialog.close();
  dialog.onclose = () => dialog.remove();
  dialog.onscroll = () => {
    if (rows >= photos.length || dialog.scrollTop + 2 * dialog.clientHeight < dialog.scrollHeight) return;
    rows += ROWS;
    draw();
  };
  dialog.append(make("style", {}, STYLE));
  document.body.append(dialog);
  draw();
  dialog.showModal();
}
