// The dialog around the film that plays: its menus, its buttons and its sentences.
import { computer, redraw, urlOf } from "./computer.js";
import { copyOf, failures, forget, isFetching, kept, keptText, want } from "./keep.js";
import { filmAfter, folderWithMore } from "./layout.js";
import { allFilms, savedName } from "./library.js";
import { each, explain, find, make, t } from "./page.js";
import { Playback } from "./playback.js";
import { fact, isWatched, setWatched } from "./progress.js";
import { promiseOf } from "./reopen.js";
import { titleOf, titleText, titleWithFolders, writeTitle } from "./titles.js";
import { namesOf, OFF } from "./tracks.js";
import { actsOn, trying, write } from "./zyre-kit.js";

/** @typedef {import("./computer.js").Film} Film */

/** @type {HTMLVideoElement} */
const video = find("video");
/** @type {HTMLDialogElement} */
export const player = find("#player");
/** @type {Playback | undefined} */
let playing;
/** Whether the viewer has marked this film as watched. It then leaves the row of begun films. */
let isMarked = false;
/** The number of films that were opened. The buttons ignore the second half of a double tap on a tile. */
let opened = 0;

function stop() {
  playing?.close();
  if (playing && isMarked) fact(playing.film, "place", "");
  playing = undefined;
  isMarked = false;
}

/** @param {Film} film */
export function play(film) {
  stop();
  video.load(); // within the tap, so that Safari lets the film start later
  playing = new Playback(video, film);
  opened += 1;
  find("#save").download = savedName(film);
  find("#next").hidden = true;
  find("#extras").hidden = !folderWithMore(film, allFilms());
  if (!player.open) {
    player.showModal();
    history.pushState({ ...history.state, isPlaying: true }, "");
  }
  playing.load();
  redraw();
  player.dispatchEvent(new Event("zyre-film"));
}

/** @param {Film} old @param {Film} film */
export const followRename = (old, film) => playing?.film.id === old.id && playing.rename(film);

export const resume = () => playing?.resume();

/** @param {Playback} playback */
const soundNames = ({ about }) => namesOf(about?.sounds ?? [], t("sound"));

/**
 * Fills a menu, and hides it if it offers no choice.
 * @param {HTMLSelectElement} menu
 * @param {{id: string, name: string, isDisabled?: boolean}[]} options
 * @param {string} chosen
 */
function drawMenu(menu, options, chosen) {
  each(
    menu,
    options,
    ({ id }) => make("option", { value: id }),
    (option, { name, isDisabled = false }) => {
      write(option, name);
      option.toggleAttribute("disabled", isDisabled);
    },
  );
  if (menu.value !== chosen) menu.value = chosen;
  menu.parentElement?.toggleAttribute("hidden", options.length < 2);
}

/** @param {Playback} playback */
function drawMenus(playback) {
  const { film, sound, captions } = playback;
  const sounds = soundNames(playback).map((name, number) => {
    const isDisabled = number !== sound && !urlOf(film);
    return { id: String(number), name: isDisabled ? t("needs-computer", { name }) : name, isDisabled };
  });
  drawMenu(find("#sound"), sounds, String(sound));
  const names = captions?.names ?? [];
  const subtitles = (captions?.tracks ?? []).map(({ label, problem }, index) => ({
    id: label,
    name: problem ? t("track-unreadable", { name: names[index] }) : names[index],
  }));
  drawMenu(find("#subtitles"), [{ id: OFF, name: t("off") }, ...subtitles], captions?.chosen?.label ?? OFF);
}

/** @param {Playback} playback */
function sentenceOf(playback) {
  const { film, damage, problem, failed, sound } = playback;
  const keptSound = kept.get(film.id)?.sound ?? sound;
  if (damage || problem) return damage ? explain(damage) : problem;
  if (failed.has("kept") && copyOf(film)) return t("bad-copy");
  if (keptSound !== sound && playback.about) {
    return t("other-sound", { name: soundNames(playback)[keptSound] });
  }
  if (copyOf(film)) return computer.room?.online ? promiseOf(t("it-plays")) : t("it-plays");
  if (!computer.room?.online) return t("waits");
  return failures.get(film.id) ?? "";
}

export function drawPlayer() {
  if (!playing) return;
  playing.followSources();
  const { film, isBroken, captions } = playing;
  const url = urlOf(film);
  const [action, icon] = isFetching(film)
    ? [t("stop-keeping", { state: keptText(film) }), "x"]
    : [t("keep"), "download"];
  writeTitle(find("#title"), titleWithFolders(film.name));
  write(find("#keep span"), copyOf(film) ? t("remove-here") : action);
  find("#keep").dataset.icon = copyOf(film) ? "trash-2" : icon;
  find("#keep").disabled = isBroken && !kept.has(film.id);
  actsOn(find("#keep"), `${opened} ${find("#keep").dataset.icon}`);
  actsOn(find("#watched"), opened);
  write(find("#watched span"), isWatched(film) ? t("watched") : t("mark-watched"));
  find("#watched").classList.toggle("watched", isWatched(film));
  find("#save").hidden = !url || Boolean(playing.about?.isWithheld);
  if (url) find("#save").href = url;
  write(find("#said"), [captions?.note, sentenceOf(playing)].filter(Boolean).join(" "));
  drawMenus(playing);
}

/** @param {Playback} playback */
async function toggleKeeping(playback) {
  const { film, about, sound, failed } = playback;
  if (!copyOf(film) && !isFetching(film)) {
    const mustCode = failed.has("file") || failed.has("copied");
    return want([film], { sound: about && sound, copy: mustCode ? false : undefined });
  }
  if (copyOf(film) && !confirm(t("remove-film"))) return;
  await forget([film]);
  failed.delete("kept");
  if (playback !== playing || playback.source !== "kept") return;
  if (urlOf(film)) playback.load();
  else player.close();
}

/** Returns a listener for a control of the player. @param {(playback: Playback) => unknown} action */
const control = (action) =>
  trying(async () => {
    if (playing) await action(playing);
    redraw();
  });

find("#keep").onclick = control(toggleKeeping);
find("#watched").onclick = control(({ film }) => {
  isMarked = !isWatched(film);
  setWatched(film, isMarked);
});
find("#extras").onclick = control(({ film }) => {
  history.replaceState({ folder: folderWithMore(film, allFilms()) }, ""); // in place of the player's entry
  player.close();
  redraw();
  find("#shelf .tile")?.focus();
});
find("#sound").onchange = control((playback) => playback.chooseSound(Number(find("#sound").value)));
find("#subtitles").onchange = control(({ captions }) => captions?.choose(find("#subtitles").value));
find("#close").onclick = () => player.close();

for (const type of ["playing", "pause", "emptied", "error"]) {
  video.addEventListener(type, () => {
    player.classList.toggle("runs", type === "playing");
    if (type === "playing") find("#next").hidden = true;
  });
}

video.onended = () => {
  const playable = allFilms().filter((film) => urlOf(film) || copyOf(film));
  const next = playing && filmAfter(playing.film, playable);
  if (!next) return;
  Object.assign(find("#next"), {
    hidden: false,
    textContent: t("next", { title: titleText(titleOf(next.name)) }),
    onclick: () => play(next),
  }).focus();
};

player.onclose = () => {
  stop();
  if (history.state?.isPlaying) history.back();
  redraw();
};
