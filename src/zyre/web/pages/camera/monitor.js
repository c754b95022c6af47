// Watches the pieces that arrive, and raises the alarm on this device.
import { AlarmRules } from "./alarm-rules.js";
import { seconds } from "./device.js";
import { History } from "./history.js";
import { Noise } from "./noise.js";
import { Speaker } from "./speaker.js";
import { Awake } from "./zyre-awake.js";
import { attempt } from "./zyre-connection.js";

/** The key with which a tab stays armed over a reload. */
const ARMED = "zyre-camera-armed";
/** Seconds for which a phone vibrates, and then rests. */
const VIBRATION = 0.5;

export class Monitor {
  rules = new AlarmRules();
  noise = new Noise();
  history = new History();
  awake = new Awake();
  /** The level of noise that raises the alarm. */
  limit = 0;
  /** Whether this device plays the sound of the room. */
  isListening = false;
  /** @type {Speaker | undefined} exists while the alarm is armed */
  #speaker;
  #vibratedAt = -Infinity;

  get isArmed() {
    return Boolean(this.#speaker);
  }

  get canSound() {
    return this.#speaker?.works() ?? false;
  }

  /** The cause of the alarm that sounds now. */
  get cause() {
    return this.isArmed ? this.rules.cause(seconds()) : undefined;
  }

  /** A further call replaces a speaker that does not work. */
  arm() {
    if (this.canSound) return;
    if (!this.isArmed) this.rules.stop(seconds()); // the person sees an earlier loss
    this.#speaker?.close();
    this.#speaker = new Speaker();
    this.awake.start();
    attempt(() => sessionStorage.setItem(ARMED, "yes"));
  }

  armAfterReload() {
    if (!attempt(() => sessionStorage.getItem(ARMED))) return;
    this.arm();
    this.rules.expectPicture(seconds());
  }

  disarm() {
    this.#speaker?.close();
    this.#speaker = undefined;
    this.isListening = false;
    this.history.pause(Date.now());
    this.awake.stop();
    attempt(() => sessionStorage.removeItem(ARMED));
  }

  /** @param {number} age in seconds */
  onPicture(age) {
    this.rules.onPiece("picture", seconds(), age);
    this.update();
  }

  /** @param {Float32Array<ArrayBuffer>} samples @param {number} age in seconds */
  onSound(samples, age) {
    this.rules.onPiece("sound", seconds(), age);
    this.noise.add(samples); // a late cry still raises the alarm
    if (this.isArmed && this.noise.isLouderThan(this.limit)) this.rules.onLoud(seconds());
    if (this.isListening) this.#speaker?.play(samples);
  }

  /** Each picture calls this, so the siren needs no timer. */
  update() {
    if (!this.#speaker) return;
    const now = seconds();
    this.#speaker.siren.soundIn(this.rules.timeLeft(now));
    if (this.cause && now - this.#vibratedAt >= 2 * VIBRATION) {
      this.#vibratedAt = now;
      navigator.vibrate?.(1000 * VIBRATION);
    }
    const lost = !this.rules.arrives("picture", now);
    const loud = this.rules.arrives("sound", now) && this.noise.isLouderThan(this.limit);
    this.history.update({ lost, loud, hidden: document.hidden, silenced: !this.canSound }, Date.now());
  }
}
