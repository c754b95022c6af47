// Plays one film from the best source, and changes to another source without losing the place.
import { Captions } from "./captions.js";
import { address, call, computer, messageOf, redraw, urlOf } from "./computer.js";
import { contentOf, copyOf } from "./keep.js";
import { explain, t } from "./page.js";
import { fact, isNearEnd, notePlace, placeOf, setWatched } from "./progress.js";
import { chooseSound, decodes, hasFittingTracks, mustConvert, rememberSound } from "./tracks.js";
import { sleep } from "./zyre-kit.js";

/** @typedef {import("./tracks.js").About} About */
/** The copy on this device, the film's file, or a conversion with copied or with newly coded pictures.
 * @typedef {"kept" | "file" | "copied" | "coded"} Source */

const STALL = 15_000; // ms without a picture after which copied pictures are given up
const STREAM_END = 2; // seconds; Chromium never finishes a jump into the last frames of a stream
const FIRST_LINE = 3; // seconds for which the start waits for subtitles
const KEPT_START = 3000; // ms, times the number of the attempt, in which a kept copy must open
const KEPT_ATTEMPTS = 5; // WebKit sometimes fails or hangs at a stored film, and opens it at the next attempt

export class Playback {
  /** @type {About | undefined} */
  about;
  /** @type {Captions | undefined} */
  captions;
  /** @type {Source | undefined} */
  source;
  /** The sources that this browser did not play. @type {Set<Source>} */
  failed = new Set();
  sound = 0;
  /** The reason why the film does not play at the moment. */
  problem = "";
  /** The computer's sentence about a damaged file. */
  damage = "";
  isBroken = false;
  /** The address of the computer's files at the last load. @type {string | undefined} */
  #server;
  #loads = 0;
  #stallTimer = 0;
  #keptAttempt = 1;
  #isLoading = true;
  #isPaused = false;
  #isClosed = false;
  #wasNearEnd = false;

  /** @param {HTMLVideoElement} video @param {import("./computer.js").Film} film */
  constructor(video, film) {
    this.video = video;
    this.film = film;
    this.second = placeOf(film).second;
    video.onerror = () => {
      const load = this.#loads;
      setTimeout(() => load === this.#loads && this.#fail(), 200); // by then, a lost connection is known
    };
    video.onwaiting = () => this.#watchForStall();
    video.onloadedmetadata = () => this.#begin();
    video.ontimeupdate = () => this.#notePlace();
    video.onseeking = () => {
      const latest = Math.max(0, video.duration - STREAM_END);
      if (this.#isStream() && video.currentTime > latest + 0.1) video.currentTime = latest;
      this.#notePlace();
    };
    video.onpause = video.onplay = () => {
      if (!video.error && !this.#isLoading) this.#isPaused = video.paused;
    };
  }

  /** Gives the video the film, at the place where it was. */
  async load() {
    const load = ++this.#loads;
    const isCurrent = () => load === this.#loads;
    this.#server = computer.room?.download;
    try {
      if (this.#copy() || urlOf(this.film)) await this.#load(isCurrent);
    } catch (error) {
      if (isCurrent()) this.problem = messageOf(error);
    }
    redraw();
  }

  /** @param {number} sound */
  chooseSound(sound) {
    if (!this.about) return;
    rememberSound(this.film, this.about, sound);
    this.sound = sound;
    this.load();
  }

  /** Changes to a copy that has become complete, or to another computer that has the film. */
  followSources() {
    if (this.source === "kept") return;
    const server = computer.room?.download;
    const hasMoved = server && server !== this.#server && urlOf(this.film)?.startsWith(server);
    if (hasMoved || (this.source && this.#suitsCopy())) this.load();
  }

  /** Continues under the film's new name. @param {import("./computer.js").Film} film */
  rename(film) {
    this.film = film;
    if (this.captions) this.captions.film = film;
    if (this.source === "kept") return;
    this.failed.clear(); // the old address has failed, not the film
    this.isBroken = false;
    this.load();
  }

  /** Continues after an interruption. */
  resume() {
    const isStuck = this.source !== "kept" && (this.video.error || !this.video.src);
    if (isStuck && this.#server === computer.room?.download) this.load();
    else if (!this.captions?.chosen?.text) this.captions?.show();
  }

  close() {
    this.#loads++;
    this.#isClosed = true;
    this.captions?.close();
    this.#unload();
  }

  #copy() {
    return this.failed.has("kept") ? undefined : copyOf(this.film);
  }

  /** Without the computer, a copy with another sound track is better than no film. */
  #suitsCopy() {
    const copy = this.#copy();
    return copy && ((copy.sound ?? 0) === this.sound || !urlOf(this.film));
  }

  /** @param {() => boolean} isCurrent */
  async #load(isCurrent) {
    const copy = this.#copy();
    /** @type {About} */
    const about = this.about ?? copy?.about ?? (await call("about", { name: this.film.name }));
    if (!isCurrent()) return;
    if (!this.about) this.#chooseTracks(about);
    this.source = this.#bestSource(about);
    this.#unload();
    const own = this.source === "kept" && this.#copy();
    if (own) this.sound = own.sound ?? 0;
    const content = own ? await contentOf(own) : await this.#address(isCurrent);
    if (!isCurrent() || !content) return;
    this.problem = "";
    this.video.src = typeof content === "string" ? content : URL.createObjectURL(content);
    if (content instanceof Blob) setTimeout(() => isCurrent() && this.#retryCopy(), KEPT_START * this.#keptAttempt);
    redraw();
    await Promise.race([this.captions?.show(), sleep(FIRST_LINE)]);
    if (isCurrent() && !this.#isPaused) this.video.play().catch(() => {}); // if the browser wants a tap, its controls show the button
  }

  /** @param {About} about */
  #chooseTracks(about) {
    this.about = about;
    if (about.fingerprint) fact(this.film, "fingerprint", about.fingerprint);
    this.sound = chooseSound(this.film, about, this.#copy()?.sound);
    this.captions = new Captions(this.video, this.film, about, this.sound);
    if (!this.#copy()) this.#askForDamage();
  }

  async #askForDamage() {
    this.damage = await call("damage", { name: this.film.name }).catch(() => "");
    redraw();
  }

  #isStream() {
    return (this.source === "copied" || this.source === "coded") && this.#hasStreams();
  }

  #hasStreams() {
    return Boolean(this.video.canPlayType("application/vnd.apple.mpegurl"));
  }

  /** @param {About} about @returns {Source} */
  #bestSource(about) {
    if (this.#suitsCopy()) return "kept";
    // A browser without streams must wait for a conversion, so it first tries a file that may play.
    const suitsFile = this.#hasStreams()
      ? !mustConvert(about, this.sound)
      : about.isPlayable && hasFittingTracks(about, this.sound);
    if (!about.isConvertible || (suitsFile && !this.failed.has("file"))) return "file";
    return decodes(about) && !this.failed.has("copied") ? "copied" : "coded";
  }

  /** @param {() => boolean} isCurrent */
  async #address(isCurrent) {
    if (this.source === "file") return urlOf(this.film);
    const fields = { name: this.film.name, sound: this.sound, copy: this.source === "copied" };
    if (this.#hasStreams()) return address("playlist.m3u8", fields);
    for (let part = await call("convert", fields); part < 1 && isCurrent(); part = await call("convert", fields)) {
      this.problem = t("converting-first", { percent: Math.floor(100 * part) });
      redraw();
      await sleep(0.4);
    }
    return address("converted", fields);
  }

  #unload() {
    this.#isLoading = true;
    URL.revokeObjectURL(this.video.src);
    this.video.removeAttribute("src");
    this.video.load();
  }

  #begin() {
    const hasOnlySound = !this.video.videoWidth && this.about?.isConvertible;
    if (hasOnlySound && (this.source === "file" || (this.source === "kept" && !this.#copy()?.isConverted)))
      return this.#fail();
    if (this.second) this.video.currentTime = this.second;
    this.#isLoading = false;
  }

  #notePlace() {
    const { currentTime, duration, readyState } = this.video;
    if (this.#isLoading || !readyState) return;
    this.second = currentTime;
    notePlace(this.film, currentTime, duration);
    if (this.#wasNearEnd || this.damage || !isNearEnd(currentTime, duration)) return;
    this.#wasNearEnd = true;
    setWatched(this.film, true);
    redraw();
  }

  /** A browser may wait endlessly for a frame at which it can begin, and the Wi-Fi may be too slow for the original. */
  #watchForStall() {
    if (this.source !== "copied" || !this.#hasStreams()) return;
    const { video } = this;
    const [load, second] = [this.#loads, video.currentTime];
    clearTimeout(this.#stallTimer);
    this.#stallTimer = window.setTimeout(() => {
      const stands = video.readyState < video.HAVE_FUTURE_DATA && Math.abs(video.currentTime - second) < 1;
      if (load === this.#loads && stands && !video.paused) this.#fail();
    }, STALL);
  }

  /** Loads a kept copy again that has not opened. Returns whether it does. */
  #retryCopy() {
    if (this.source !== "kept" || this.video.readyState || this.#keptAttempt >= KEPT_ATTEMPTS) return false;
    this.#keptAttempt++;
    this.load();
    return true;
  }

  #fail() {
    if (this.#retryCopy()) return;
    const { source, about } = this;
    if (this.#isClosed || !source || (source !== "kept" && !computer.room?.online)) return;
    // A piece that cannot be copied also looks like a fault of the network.
    const mayPass = source === "file" || source === "coded" || (source === "copied" && !this.#hasStreams());
    if (mayPass && this.video.error?.code === MediaError.MEDIA_ERR_NETWORK) {
      setTimeout(() => this.#isClosed || this.load(), 1000);
      return;
    }
    this.failed.add(source);
    this.source = undefined;
    if (source === "kept" || (source !== "coded" && about?.isConvertible)) {
      this.load();
      return;
    }
    this.isBroken = true;
    this.problem = about?.hasFfmpeg ? t("damaged") : t("needs-ffmpeg");
    redraw();
    if (source === "coded") this.#askForLack();
  }

  /** A film that is fine also fails if the computer's ffmpeg lacks a codec. */
  async #askForLack() {
    const sentence = await call("lack", { name: this.film.name, sound: this.sound }).catch(() => "");
    if (sentence && this.isBroken) this.problem = explain(sentence);
    redraw();
  }
}
