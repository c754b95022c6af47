// Keeps the screen from locking, as far as the browser allows.

/** Milliseconds between two checks. A browser takes its lock back when the page is hidden or the battery is low. */
const CHECK = 2000;

/** A film of one pixel. Browsers offer their wake lock only to encrypted pages, but may stay awake for a live film. */
class TinyFilm {
  #canvas = Object.assign(document.createElement("canvas"), { width: 16, height: 16 });
  #brush = this.#canvas.getContext("2d");
  #video = Object.assign(document.createElement("video"), { muted: true, playsInline: true, ariaHidden: "true" });

  constructor() {
    // Chromium counts only a film within the window.
    this.#video.style.cssText = "position: fixed; left: 0; bottom: 0; width: 1px; height: 1px; pointer-events: none";
    this.#video.srcObject = this.#canvas.captureStream?.() ?? null;
    document.body.append(this.#video);
  }

  play() {
    this.#brush?.fillRect(0, 0, this.#canvas.width, this.#canvas.height);
    if (this.#video.paused) this.#video.play().catch(() => {});
  }

  remove() {
    this.#video.srcObject = null;
    this.#video.remove();
  }
}

export class Awake {
  /** @type {WakeLockSentinel | undefined} */
  #lock;
  /** @type {TinyFilm | undefined} */
  #film;
  #timer = 0;
  #isAsking = false;

  /** Whether the browser has promised to keep the screen on. It never does on a page that is not encrypted. */
  get holds() {
    return this.#lock?.released === false;
  }

  /** Keeps the screen on until `stop`. Safari wants this call during a tap. */
  start() {
    this.#timer ||= window.setInterval(this.#renew, CHECK);
    for (const type of ["visibilitychange", "click"]) document.addEventListener(type, this.#renew);
    this.#renew();
  }

  stop() {
    clearInterval(this.#timer);
    for (const type of ["visibilitychange", "click"]) document.removeEventListener(type, this.#renew);
    this.#lock?.release().catch(() => {});
    this.#film?.remove();
    this.#timer = 0;
    this.#lock = undefined;
    this.#film = undefined;
  }

  #renew = async () => {
    if (document.hidden || this.holds || this.#isAsking) return;
    this.#isAsking = true;
    this.#lock = await navigator.wakeLock?.request("screen").catch(() => undefined);
    this.#isAsking = false;
    if (!this.#timer) return this.stop(); // stopped during the request
    if (this.holds) return;
    this.#film ??= new TinyFilm();
    this.#film.play();
  };
}
