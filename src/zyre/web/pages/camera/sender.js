// Lets this device be the camera, with a dark screen that stays on.
import { seal } from "./cipher.js";
import { seconds, useSound } from "./device.js";
import { explain, find, format, t } from "./page.js";
import { TIMEOUT } from "./pieces.js";
import { openCamera, record } from "./recorder.js";
import { Awake } from "./zyre-awake.js";
import { countAsPerson } from "./zyre-devices.js";
import { actsOn, sleep, toast, write } from "./zyre-kit.js";

/** Seconds for which the picture is shown after a tap, for aiming. */
const AIMING = 15;
/** Seconds between two attempts to reach the computer, or to open a camera that the system has taken away. */
const RETRY = 0.5;
/** @type {Record<string, string>} */
const FAILURES = {
  NotAllowedError: "camera-forbidden",
  NotFoundError: "camera-missing",
  NotReadableError: "camera-busy",
  AbortError: "camera-busy",
};

export class Sender {
  /** Whether the computer has accepted this device as the camera. */
  isOn = false;
  #room;
  #secret;
  #onAccepted;
  #awake = new Awake();
  /** @type {AbortController | undefined} */
  #run;
  #tappedAt = 0;
  /** @type {number | undefined} seconds by which the computer's clock is at least ahead */
  #offset;

  /** @param {import("./zyre.js").Room} room @param {string} secret @param {() => void} onAccepted */
  constructor(room, secret, onAccepted) {
    this.#room = room;
    this.#secret = secret;
    this.#onAccepted = onAccepted;
    const showPicture = () => {
      this.#tappedAt = seconds();
    };
    find("main").addEventListener("click", showPicture);
    addEventListener("keydown", showPicture);
  }

  get isAiming() {
    return seconds() - this.#tappedAt < AIMING;
  }

  /** Starts or stops the camera. Throws an error with a sentence for people. */
  async toggle() {
    if (this.#run) return this.#run.abort();
    this.#run = new AbortController();
    this.#awake.start();
    useSound(true);
    try {
      await this.#record(this.#run);
    } catch (error) {
      const { name, message } = /** @type {Error} */ (error);
      if (name in FAILURES) throw new Error(t(FAILURES[name]));
      throw new Error(format.language === "en" ? message : t("camera-busy")); // a browser's errors are English
    } finally {
      this.#run.abort();
      this.#run = undefined;
      this.isOn = false;
      this.#awake.stop();
      useSound(false);
      countAsPerson(this.#room);
    }
  }

  /** @param {AbortController} run */
  async #record(run) {
    /** @type {import("./recorder.js").Send} */
    const send = (kind, bytes) => Promise.race([this.#put(kind, bytes, run), sleep(TIMEOUT)]);
    await record(await openCamera(), send, run.signal);
    while (!run.signal.aborted) {
      await sleep(RETRY);
      const stream = await openCamera().catch(() => undefined);
      if (stream) await record(stream, send, run.signal);
    }
  }

  /** @param {string} kind @param {Uint8Array} bytes @param {AbortController} run */
  async #put(kind, bytes, run) {
    try {
      const date = this.#offset === undefined ? {} : { taken: seconds() + this.#offset };
      const time = await this.#room.call("put", { kind, ...date, body: seal(this.#secret, bytes) });
      this.#offset = time - seconds();
    } catch (error) {
      const { code } = /** @type {{code?: string}} */ (error);
      if (code !== "camera-taken") return sleep(RETRY); // an interruption
      if (!run.signal.aborted) toast(explain(error));
      run.abort();
    }
    if (this.isOn || run.signal.aborted) return;
    this.isOn = true;
    this.#tappedAt = seconds();
    this.#onAccepted();
  }

  /** @param {boolean} isLive whether the pictures come back from the computer @param {number} viewers */
  draw(isLive, viewers) {
    document.body.classList.toggle("sends", this.isOn);
    document.body.classList.toggle("aims", this.isAiming);
    write(find("#send"), this.#run ? t("stop-camera") : t("be-camera"));
    actsOn(find("#send"), `${Boolean(this.#run)} ${this.isOn && this.isAiming}`); // a tap to aim shows this button
    const lines = [
      isLive ? t(viewers ? "sends-watched" : "sends-unwatched", { count: viewers }) : t("sends-nothing"),
      this.isAiming ? t("plug-in") : t("tap-to-aim"),
      this.#awake.holds ? "" : t("no-auto-lock"),
    ];
    write(find("#sending"), lines.join("\n"));
  }
}
