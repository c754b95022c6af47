// Lets this device be a loudspeaker, which follows the common clock.
import { InStep } from "./in-step.js";
import { t } from "./page.js";
import { attempt } from "./zyre-connection.js";
import { toast } from "./zyre-kit.js";
import { isWebKit } from "./zyre-safari.js";

const SILENCE = "data:audio/wav;base64,UklGRiYAAABXQVZFZm10IBAAAAABAAEAQB8AAIA+AAACABAAZGF0YQIAAAAAAA==";
/** Attempts to load a song, and milliseconds between them. A short loss of the network looks like a bad file. */
const ATTEMPTS = 3;
const RETRY = 1000;
/** The key with which a tab stays a loudspeaker over a reload. */
const PLAYS = "zyre-music-plays";

export class Player {
  /** Whether this device should play, but its browser allows no sound before the next tap or key. */
  isBlocked = false;
  #party;
  #audio;
  #step;
  #failures = 0;

  /** @param {import("./party.js").Party} party @param {HTMLAudioElement} audio */
  constructor(party, audio) {
    this.#party = party;
    this.#audio = audio;
    this.#step = new InStep(audio, !isWebKit());
    audio.onplay = () => this.#step.reset();
    audio.onerror = () => this.#onError();
    party.room.on("welcome", () => {
      this.#forgetFailures();
      this.#retry();
    });
    if (attempt(() => sessionStorage.getItem(PLAYS))) party.room.show({ plays: true });
  }

  /** Call this during a tap: phones allow sound only if it first begins with one. */
  toggle() {
    const { room } = this.#party;
    this.isBlocked = false;
    room.show({ plays: !room.me.plays });
    attempt(() => sessionStorage.setItem(PLAYS, room.me.plays ? "yes" : ""));
    if (!this.#audio.src) this.#audio.src = SILENCE;
    if (room.me.plays) this.#audio.play().catch(() => {});
  }

  /** Call this about twenty times in a second. */
  follow() {
    const { room, now, position } = this.#party;
    const audio = this.#audio;
    const url = this.#party.urlOf(now?.file);
    if (!room.me.plays || !now || !url) return audio.pause();
    if (audio.src !== url) this.#load(now, url);
    if (now.start === undefined || position < 0) return audio.pause();
    if (audio.error || audio.ended || position >= now.seconds) return; // play() would begin the song again
    if (audio.paused) audio.play().catch((error) => this.#onRefusal(error));
    // Beyond the length that a wrong header claims, a jump would end the song.
    if (position < audio.duration - 1) this.#step.follow(position, performance.now() / 1000);
  }

  /** @param {import("./party.js").Song} song @param {string} url */
  #load({ title, artist, cover }, url) {
    this.#audio.src = url;
    this.#forgetFailures();
    const src = this.#party.urlOf(cover);
    const artwork = src ? [{ src }] : [];
    if (navigator.mediaSession) navigator.mediaSession.metadata = new MediaMetadata({ title, artist, artwork });
  }

  #forgetFailures() {
    this.#failures = 0;
    if (this.#party.room.me.failed) this.#party.room.show({ failed: undefined });
  }

  #retry() {
    if (this.#audio.error) this.#audio.load();
  }

  #onError() {
    const { room, now } = this.#party;
    if (!room.online || !now || this.#audio.src !== this.#party.urlOf(now.file)) return;
    this.#failures += 1;
    if (this.#failures < ATTEMPTS) {
      setTimeout(() => this.#retry(), RETRY);
      return;
    }
    room.show({ failed: now.id }); // another loudspeaker plays the song, or the program skips it
    toast(t("cannot-play", { title: now.title }));
  }

  /** @param {Error} error */
  #onRefusal({ name }) {
    const { room } = this.#party;
    if (name !== "NotAllowedError" || !room.me.plays) return;
    this.isBlocked = true;
    room.show({ plays: false });
  }
}
