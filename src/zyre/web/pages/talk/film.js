// A film on a slide. The speaker's pages start and stop it through the state, and only the speaker's projector sounds.
// The phones of the room play it on a tap: fifty streams at once would stall the projector's.
import { make, t } from "./page.js";
import { isStage, write } from "./zyre-kit.js";

/**
 * @typedef {object} Playback The value `film` of the state.
 * @property {string} name
 * @property {"playing" | "paused" | "ended"} phase
 * @property {number} position seconds into the film, at the moment `at` of the room's clock
 * @property {number} at
 */

/** Seconds by which a screen may differ from the speaker's position without a jump. */
const SLACK = 1.5;
/** Milliseconds until a pause counts. A phone that is being locked also pauses, and must not stop the projector. */
const LOCKING = 400;

class SharedFilm {
  /**
   * @param {import("./slide.js").Room} room
   * @param {import("./slide.js").State} state
   * @param {HTMLVideoElement} video
   */
  constructor(room, state, video) {
    this.room = room;
    this.state = state;
    this.video = video;
    this.name = video.dataset.file ?? video.src;
    this.followed = "";
    this.isJumping = false;
  }

  /** @returns {Playback | undefined} */
  get wanted() {
    const { film } = this.state.data;
    return film?.name === this.name ? film : undefined;
  }

  get isPlaying() {
    return this.wanted?.phase === "playing";
  }

  get position() {
    const { position = 0, at = 0 } = this.wanted ?? {};
    return Number(position) + (this.isPlaying ? this.room.clock.now() - at : 0);
  }

  /** @param {Playback["phase"]} phase @param {number} position */
  publish(phase, position) {
    if (this.video.isConnected)
      this.state.set({ film: { name: this.name, phase, position, at: this.room.clock.now() } });
  }

  toggle() {
    this.publish(this.isPlaying ? "paused" : "playing", this.position >= this.video.duration ? 0 : this.position);
  }

  /** Lets the controls of the video steer all screens. */
  lead() {
    const { video } = this;
    const publishPause = () => {
      if (this.isPlaying && video.paused && !video.ended && !document.hidden) this.publish("paused", video.currentTime);
    };
    video.onpause = () => setTimeout(publishPause, LOCKING);
    video.onended = () => this.publish("ended", 0);
    video.onplay = () => {
      if (!this.isPlaying && !video.paused) this.publish("playing", video.currentTime);
    };
    video.onseeked = () => {
      const hasMoved = !this.isJumping && Math.abs(video.currentTime - this.position) > SLACK;
      this.isJumping = false;
      if (hasMoved) this.publish(video.paused ? "paused" : "playing", video.currentTime);
    };
  }

  follow() {
    const { video, wanted } = this;
    const key = JSON.stringify(wanted);
    if (key === this.followed) return;
    this.followed = key;
    if (wanted?.phase === "ended") return; // a screen that is late plays the rest
    if (Math.abs(video.currentTime - this.position) > SLACK) {
      this.isJumping = true;
      video.currentTime = this.position;
    }
    if (this.isPlaying) this.play();
    else video.pause();
  }

  /** Browsers allow sound only after a click or a key on the page. Until then, the film plays without it. */
  async play() {
    try {
      await this.video.play();
    } catch (error) {
      if (/** @type {Error} */ (error).name !== "NotAllowedError" || this.video.muted) return;
      this.video.muted = true;
      await this.play();
    }
  }
}

/**
 * Gives a video its buttons, and lets it follow the speaker. Returns a function that stops it.
 * @param {import("./slide.js").Room} room
 * @param {import("./slide.js").State} state
 * @param {HTMLVideoElement} video
 */
export function showFilm(room, state, video) {
  const isHost = Boolean(room.page?.isHost);
  const isProjector = isHost && isStage();
  const follows = isHost || isStage();
  const film = new SharedFilm(room, state, video);
  const play = make("button", { className: "play main", hidden: !isHost, onclick: () => film.toggle() });
  const sound = make("button", { onclick: () => Object.assign(video, { muted: false }) }, t("sound-on"));
  const buttons = make("span", { className: "row zyre-control" }, play, sound);
  const hint = make("span", { className: "notice" }, t("silent"));
  const frame = make("span", { className: "film" });
  const draw = () => {
    write(play, film.isPlaying ? t("pause-film") : t("play-film"));
    sound.hidden = !(isStage() && video.muted);
    hint.hidden = !isHost || state.data.mutedFilm !== film.name;
  };
  const tellSound = () => {
    if (isProjector) state.set({ mutedFilm: video.muted ? film.name : undefined });
    draw();
  };

  Object.assign(video, { controls: true, playsInline: true, muted: !isProjector, onvolumechange: tellSound });
  video.preload = isProjector ? "auto" : "metadata";
  video.addEventListener("touchend", (event) => event.stopPropagation()); // a drag along its time is no swipe
  video.replaceWith(frame);
  // A video grows when its size arrives. On a phone, a button below it would move away from the finger.
  frame.append(...(isStage() ? [video, buttons] : [buttons, video, hint]));
  if (isHost) film.lead();
  video.onplaying = tellSound;
  const unsubscribe = state.subscribe(() => {
    if (follows) film.follow();
    draw();
  });
  return () => {
    unsubscribe();
    video.remove();
    video.removeAttribute("src");
    video.load(); // ends the download
  };
}
