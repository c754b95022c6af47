// What only a stage needs: its style, the backdrop, and a focus that suits a remote control. music.js loads it.
import { find, make } from "./page.js";

const root = document.documentElement;
/** The id of the song that was drawn last. @type {string | undefined} */
let drawnSong;

/** Shows the start of the queue again, unless it is in use. */
function rewindQueue() {
  if (!root.classList.contains("zyre-pointing")) find("#queue").scrollLeft = 0;
}

/** @param {import("./party.js").Party} party @param {boolean} hasLoudspeaker */
export function draw(party, hasLoudspeaker) {
  const { now } = party;
  const cover = party.urlOf(now?.cover);
  const { classList, style } = find("main");
  style.setProperty("--backdrop", cover ? `url(${JSON.stringify(cover)})` : "");
  classList.toggle("idle", !now);
  // A browser plays sound only after a click or a key. So without a loudspeaker, "Play here" stays visible and gets the
  // focus, and one press of OK is enough. The focus never begins there while it would switch this device off.
  classList.toggle("silent", !hasLoudspeaker);
  find("#pause").toggleAttribute("autofocus", hasLoudspeaker && Boolean(now));
  find("#plays").toggleAttribute("autofocus", !party.room.me.plays && !(hasLoudspeaker && now));
  if (now?.id !== drawnSong) rewindQueue();
  drawnSong = now?.id;
}

await new Promise((resolve) => {
  document.head.append(make("link", { rel: "stylesheet", href: "stage.css", onload: resolve, onerror: resolve }));
});
