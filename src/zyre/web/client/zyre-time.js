// Estimates the cluster's time from the gateway's answers. All times are in seconds.
//
// Each answer limits the difference from performance.now() from two sides, however the delay was divided between the
// two ways. The narrowest limits of all answers count; they widen as the clocks drift.
//
// On most phones, performance.now() stands still during sleep, so the wall clock seems to jump. It jumps in the same way
// when it is set, and only the gateway can tell the two apart. So a jump asks for an answer, and moves no stamp before it.

const DRIFT = 1e-4; // of a phone's clock, as for nodes
const GRAIN = 0.001; // browsers round their time to at most this
const SMALL_STEP = 0.05; // after a smaller correction, the time waits instead of going back
const SMALLEST_JUMP = 0.5; // less can be drift or rounding
const PATIENCE = 2; // for the answer after a jump; a phone that wakes up in its Wi-Fi needs less
const MOST_COMBINED = 12; // number of jumps up to which all their combinations are tried

/**
 * A moment, as plain data that can be stored.
 * @typedef {object} Stamp
 * @property {number} time the cluster's time. With `doubt`, it lacks the sleep that the gateway has not confirmed yet
 * @property {{ wall: number, skew: number }} [doubt] the wall clock at that moment, and its lead at the last answer
 */
/** @typedef {{ sent: number, arrived: number, left: number, error: number | null }} Answer */

export const localTime = () => performance.now() / 1000;
const wallOffset = () => Date.now() / 1000 - localTime();

/** @param {number[]} jumps */
const sumForwards = (jumps) => jumps.reduce((sum, jump) => sum + Math.max(0, jump), 0);

/**
 * Returns the lengths of sleep that some jumps can stand for, if each is either sleep or a change of the clock.
 * @param {number[]} jumps
 */
const possibleSleeps = (jumps) =>
  jumps.reduce((sums, jump) => (jump > 0 ? sums.flatMap((sum) => [sum, sum + jump]) : sums), [0]);

/**
 * Returns the part of a measured sleep that came before a moment. If several parts are possible, it is the least.
 * @param {number[]} before the jumps before the moment
 * @param {number[]} after
 * @param {number} slept
 * @param {number} tolerance
 */
function sleepBefore(before, after, slept, tolerance) {
  if (before.length + after.length <= MOST_COMBINED) {
    const rests = possibleSleeps(after);
    const parts = possibleSleeps(before).filter((part) =>
      rests.some((rest) => Math.abs(part + rest - slept) < tolerance),
    );
    if (parts.length) return Math.min(...parts);
  }
  const least = Math.max(0, slept - sumForwards(after));
  return after.length ? Math.min(least, sumForwards(before)) : least;
}

export class ClusterTime {
  #wallOffset = wallOffset();
  #low = this.#wallOffset;
  #high = this.#wallOffset;
  #skew = 0;
  #measuredAt = 0;
  #gatewayError = Infinity;
  #latest = 0;
  /** @type {{ size: number, at: number, wasHidden: boolean, stamps: Stamp[] }[]} since the last answer, each with the stamps after it */
  #jumps = [];
  #isHidden = Boolean(globalThis.document?.hidden);
  #onJump;

  /** @param {() => void} onJump asks the gateway for the time */
  constructor(onJump) {
    this.#onJump = onJump;
  }

  get #offset() {
    return (this.#low + this.#high) / 2;
  }

  noticeJump() {
    const size = wallOffset() - this.#wallOffset;
    if (Math.abs(size) < SMALLEST_JUMP) return;
    this.#wallOffset += size;
    this.#jumps.push({ size, at: localTime(), wasHidden: this.#isHidden, stamps: [] });
    this.#onJump();
  }

  /** Call this when the page was hidden or shown. */
  onVisibility() {
    this.noticeJump();
    this.#isHidden = document.hidden;
  }

  /** The sleep that a page must assume without its gateway, so that its alarms ring. A phone that sleeps hides it. */
  get presumedSleep() {
    const jumps = this.#jumps.filter(({ at, wasHidden }) => wasHidden && localTime() > at + PATIENCE);
    const sum = jumps.reduce((sum, { size }) => sum + size, 0);
    return Math.max(0, sum);
  }

  /** Whether the wall clock has jumped since the last answer. */
  get hasJumped() {
    this.noticeJump();
    return this.#jumps.length > 0;
  }

  now() {
    this.noticeJump();
    const time = localTime() + this.#offset;
    if (time > this.#latest || time < this.#latest - SMALL_STEP) this.#latest = time;
    return this.#latest;
  }

  get error() {
    if (this.hasJumped && this.#jumps.some(({ size }) => size > 0)) return Infinity;
    return this.#gatewayError + (this.#high - this.#low) / 2 + (localTime() - this.#measuredAt) * DRIFT;
  }

  /**
   * Returns the present moment. If it has a doubt, the next answer corrects it in place.
   * @returns {Stamp}
   */
  stamp() {
    const time = this.now();
    const jump = this.#jumps.at(-1);
    if (!jump) return { time };
    const stamp = { time, doubt: { wall: Date.now() / 1000, skew: this.#skew } };
    jump.stamps.push(stamp);
    return stamp;
  }

  /**
   * Returns the time of a stamp, which may be a stored one of an earlier page. If the wall clock has the same lead now as
   * before its jump, it was not set, and the jump was sleep.
   * @param {Stamp} stamp
   */
  timeOf({ time, doubt }) {
    if (!doubt || this.hasJumped) return time;
    const now = this.now();
    const byWall = doubt.wall - doubt.skew;
    const tolerance = SMALLEST_JUMP + this.#high - this.#low + Math.abs(now - time) * DRIFT;
    const wasSleep = Math.abs(this.#skew - doubt.skew) < tolerance && byWall < now + tolerance;
    return wasSleep ? Math.max(time, Math.min(byWall, now)) : time;
  }

  /**
   * Takes an answer of the gateway, and returns whether it was of use.
   * @param {Answer} answer
   */
  measure({ sent, arrived, left, error }) {
    this.noticeJump();
    if (sent < (this.#jumps.at(-1)?.at ?? 0)) return false; // it may have waited during the sleep
    // A gateway that has not found the cluster's time yet answers with its own wall clock.
    if (error === null && this.#gatewayError < Infinity) return false;

    const at = localTime();
    const drift = (at - this.#measuredAt) * DRIFT;
    const [low, high] = [this.#low - drift, this.#high + drift];
    const [least, most] = [left - at - GRAIN, arrived - sent + GRAIN];
    const isNew = this.#gatewayError === Infinity || least > high || most < low;
    [this.#low, this.#high] = isNew ? [least, most] : [Math.max(least, low), Math.min(most, high)];
    this.#correctStamps(this.#offset - (low + high) / 2, (SMALLEST_JUMP + high - low + most - least) / 2);
    this.#measuredAt = at;
    this.#gatewayError = error ?? Infinity;
    this.#wallOffset = wallOffset();
    this.#skew = this.#wallOffset - this.#offset;
    return true;
  }

  /**
   * @param {number} slept
   * @param {number} tolerance
   */
  #correctStamps(slept, tolerance) {
    const sizes = this.#jumps.map(({ size }) => size);
    for (const [index, { stamps }] of this.#jumps.splice(0).entries()) {
      if (!stamps.length) continue;
      const missing = sleepBefore(sizes.slice(0, index + 1), sizes.slice(index + 1), slept, tolerance);
      for (const stamp of stamps) {
        stamp.time += missing;
        delete stamp.doubt;
      }
    }
  }
}
