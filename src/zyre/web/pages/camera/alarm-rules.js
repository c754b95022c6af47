// Decides when the alarm sounds. All times are monotonic seconds.

/** @typedef {"picture" | "sound" | "noise" | "trial"} Cause */

/** Time without a piece after which it is lost. */
const LOST = { picture: 3, sound: 10 };
/** Time that a piece may take from the camera to this screen. */
const DELAY = 2;
/** The promised limit for the age of a picture that counts as live. */
export const OLDEST = LOST.picture + DELAY;
/** After "Stop", lasting noise raises the next alarm after this time. */
const SNOOZE = 60;
/** The snooze ends when the room was quiet for this time, which is longer than a breath between two cries. */
const QUIET = 2;
const TRIAL = 3;
/** Noise is ignored for this time after a trial, because a camera nearby hears the siren. */
const ECHO = 4;

export class AlarmRules {
  #arrivedAt = { picture: -Infinity, sound: -Infinity };
  /** The times at which a loss raises the alarm. Infinite before the first piece, and after "Stop". */
  #dueAt = { picture: Infinity, sound: Infinity };
  #hasNoise = false;
  #loudAt = -Infinity;
  #snoozeEnd = -Infinity;
  #trialEnd = -Infinity;

  /**
   * A piece may have waited in the network or in a busy browser, so it proves only that the camera worked `age` ago.
   * @param {"picture" | "sound"} kind @param {number} now @param {number} age
   */
  onPiece(kind, now, age = 0) {
    if (!this.arrives(kind, now)) {
      const isFromBeforeLoss = now - age < this.#arrivedAt[kind] + LOST[kind];
      if (isFromBeforeLoss || age > DELAY) return;
      this.#dueAt.sound = Math.max(this.#dueAt.sound, now + LOST.sound); // the sound may return after the picture
    }
    this.#arrivedAt[kind] = Math.max(this.#arrivedAt[kind], now - Math.max(0, age - DELAY));
    this.#dueAt[kind] = this.#arrivedAt[kind] + LOST[kind];
  }

  /** @param {"picture" | "sound"} kind @param {number} now */
  arrives(kind, now) {
    return now - this.#arrivedAt[kind] < LOST[kind];
  }

  /** Raises the alarm unless a picture arrives soon, as after a reload. @param {number} now */
  expectPicture(now) {
    this.#dueAt.picture = now + LOST.picture;
  }

  /** Call this again and again while the room is loud. @param {number} now */
  onLoud(now) {
    if (now > this.#trialEnd + ECHO && !this.isSnoozing(now)) this.#hasNoise = true;
    this.#loudAt = now;
  }

  /** @param {number} now */
  isSnoozing(now) {
    return !this.#hasNoise && now < this.#snoozeEnd && now - this.#loudAt < QUIET;
  }

  /** @param {number} now */
  startTrial(now) {
    this.#trialEnd = now + TRIAL;
  }

  /** Ends the present alarm. A lost picture or sound raises the next one only after it was back. @param {number} now */
  stop(now) {
    if (now >= this.#dueAt.picture) this.#dueAt = { picture: Infinity, sound: Infinity };
    if (now >= this.#dueAt.sound) this.#dueAt.sound = Infinity;
    if (this.#hasNoise) this.#snoozeEnd = now + SNOOZE;
    this.#hasNoise = false;
    this.#trialEnd = Math.min(this.#trialEnd, now);
  }

  /** @param {number} now @returns {Cause | undefined} */
  cause(now) {
    if (now >= this.#dueAt.picture) return "picture";
    if (this.#hasNoise) return "noise";
    if (now >= this.#dueAt.sound) return "sound";
    return now < this.#trialEnd ? "trial" : undefined;
  }

  /** Returns the time until the alarm, if nothing arrives any more. @param {number} now */
  timeLeft(now) {
    return this.cause(now) ? 0 : Math.min(this.#dueAt.picture, this.#dueAt.sound) - now;
  }
}
