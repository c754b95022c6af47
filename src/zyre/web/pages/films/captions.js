// Shows the chosen subtitles of a film. The video gets one track only: among several, browsers switch on a second one.
import { fetchSubtitles, isRefusal, messageOf, redraw } from "./computer.js";
import { explain, make, t } from "./page.js";
import { chooseSubtitles, namesOf, rememberSubtitles, subtitlesOf } from "./tracks.js";

/** @typedef {import("./tracks.js").Subtitles} Subtitles */

const SETTLING = 1500; // ms after a change of film or track in which the browser applies preferences of its own

/** Matches the comment with which webvtt.py names the lines that it could not read. */
const LEFT_OUT = /^NOTE lines left out: ([\d, ]+)$/m;

/** Returns the direction of most letters. @param {string} subtitles in WebVTT */
function directionOf(subtitles) {
  const letters = subtitles.replace(LEFT_OUT, "").replace(/^WEBVTT|-->.*|<[^<>]*>|\P{L}/gu, "");
  const others = letters.replace(/[\p{sc=Arabic}\p{sc=Hebrew}]/gu, "");
  return 2 * others.length < letters.length ? "rtl" : "ltr";
}

export class Captions {
  /** @type {Subtitles | undefined} */
  chosen;
  /** @type {{track: Subtitles, element: HTMLTrackElement} | undefined} */
  #shown;
  #changedAt = 0;
  #problem = "";

  /**
   * @param {HTMLVideoElement} video
   * @param {import("./computer.js").Film} film
   * @param {import("./tracks.js").About} about
   * @param {number} sound
   */
  constructor(video, film, about, sound) {
    this.video = video;
    this.film = film;
    this.tracks = subtitlesOf(about);
    this.names = namesOf(this.tracks, t("subtitles"));
    this.best = () => chooseSubtitles(this.film, about, sound);
    this.chosen = this.best();
    this.#problem = this.tracks.find(({ problem }) => problem)?.problem ?? "";
    video.textTracks.onchange = video.textTracks.onaddtrack = () => this.#followBrowser();
  }

  /** A sentence about subtitles that are late or unreadable, or none. */
  get note() {
    const isLate = this.chosen?.number !== undefined && !this.chosen.text;
    if (this.#problem) return explain(this.#problem);
    if (isLate) return t("reading-subtitles");
    const lines = this.chosen?.number === undefined && LEFT_OUT.exec(this.chosen?.text ?? "")?.[1];
    return lines ? t("subtitles-left-out", { lines }) : "";
  }

  /** @param {string} label */
  choose(label) {
    const track = this.tracks.find((one) => one.label === label);
    this.#problem = track?.problem ?? "";
    if (this.#problem) return;
    this.chosen = track;
    rememberSubtitles(this.film, track);
    this.show();
  }

  /** Gives the video the chosen subtitles, or the next best if they cannot be read. @returns {Promise<void>} */
  async show() {
    const track = this.chosen;
    this.#clear();
    if (!track) return;
    try {
      track.text ??= await fetchSubtitles(this.film, track, () => this.chosen === track);
      if (this.chosen === track && track.text) this.#attach(track, track.text);
    } catch (error) {
      if (!isRefusal(error) || this.chosen !== track) return; // after an interruption, the player calls again
      this.#problem = track.problem = messageOf(error);
      this.chosen = this.best();
      await this.show();
    }
    redraw();
  }

  close() {
    this.chosen = undefined;
    this.#clear();
  }

  /** @param {Subtitles} track @param {string} text */
  #attach(track, text) {
    this.#clear();
    const src = URL.createObjectURL(new Blob([text], { type: "text/vtt" }));
    const label = this.names[this.tracks.indexOf(track)];
    const element = make("track", { kind: "subtitles", default: true, label, srclang: track.language ?? "", src });
    this.#shown = { track, element };
    this.#changedAt = performance.now();
    this.video.dir = directionOf(text); // WebKit gives subtitles the direction of their video
    this.video.append(element);
    element.track.mode = "showing";
  }

  #clear() {
    if (!this.#shown) return;
    const { element } = this.#shown;
    this.#shown = undefined;
    element.track.mode = "disabled"; // or its last line stays on the screen
    element.remove();
    URL.revokeObjectURL(element.src);
  }

  /** Switches off the tracks that WebKit finds inside a file, and follows the menu of the browser's own controls. */
  #followBrowser() {
    const own = this.#shown?.element.track;
    const others = [...this.video.textTracks].filter((track) => track !== own && track.mode === "showing");
    for (const track of others) track.mode = "disabled";
    if (!own || (own.mode === "showing") === Boolean(this.chosen)) return;
    if (others.length || !this.video.played.length || performance.now() - this.#changedAt < SETTLING) {
      own.mode = this.chosen ? "showing" : "disabled";
      return;
    }
    this.chosen = own.mode === "showing" ? this.#shown?.track : undefined;
    rememberSubtitles(this.film, this.chosen);
    redraw();
  }
}
