// Fetches the times at which the pictures were taken, and their shapes: see chronology.py.

/** @typedef {import("./zyre-previews.js").Photo} Photo */
/** @typedef {[seconds: number, offset: number | null]} Moment the offset is that of the place from UTC, in seconds */
/** @typedef {[ratio: number, fingerprint: string] | null} Look null for a damaged file */
/**
 * @typedef {{moments: Record<string, Moment>, looks: Record<string, Look>, revision: number, isComplete: boolean}} Answer
 */

const DAY = 86_400;
/** The shape of a picture that the computer has not read yet. */
const USUAL_RATIO = 4 / 3;

/** Returns the number of the day that the clocks showed, counted from 1970. @param {Moment} moment */
export const dayOf = ([seconds, offset]) =>
  Math.floor((seconds + (offset ?? -60 * new Date(1000 * seconds).getTimezoneOffset())) / DAY);

/** @param {Photo} photo */
const versionOf = ({ name, changed }) => `${changed} ${name}`;

export class Times {
  /** False while the computer is still reading a large folder. */
  isComplete = true;
  /** @type {Map<string, Moment>} */
  #moments = new Map();
  /** @type {Map<string, Look>} */
  #looks = new Map();
  /** @type {Set<string>} the versions of files about which we need not ask again */
  #settled = new Set();
  #revision = 0;
  /** @type {Promise<void> | undefined} */
  #asking;
  #room;
  #onChange;

  /**
   * @param {import("./zyre.js").Room} room
   * @param {(Photo & {taken?: Moment, look?: Look})[]} first the first screen, which comes with its times
   * @param {boolean} isComplete whether the computer had read all files when it sent the first screen
   * @param {() => void} onChange
   */
  constructor(room, first, isComplete, onChange) {
    this.#room = room;
    this.#onChange = onChange;
    for (const photo of first) {
      if (photo.taken) this.#moments.set(photo.name, photo.taken);
      if (photo.look) this.#looks.set(photo.name, photo.look);
      if (isComplete) this.#settled.add(versionOf(photo));
    }
    // Another computer, or the same one after a restart, counts its revisions from the start.
    room.on("welcome", () => {
      this.#revision = 0;
      this.#settled.clear();
      onChange();
    });
  }

  /** @param {Photo} photo @returns {Moment} */
  of(photo) {
    return this.#moments.get(photo.name) ?? [photo.time, null];
  }

  /** Returns the width of a picture, divided by its height. @param {Photo} photo */
  ratioOf(photo) {
    return this.#looks.get(photo.name)?.[0] ?? USUAL_RATIO;
  }

  /** Returns the text to which a picture's hearts and byline belong, or "" until we know it. @param {Photo} photo */
  keyOf({ name }) {
    const look = this.#looks.get(name);
    return look ? `${look[1]} ${name}` : "";
  }

  /** Asks about a file again, because the computer may have found out that it is damaged. @param {Photo} photo */
  doubt(photo) {
    this.#settled.delete(versionOf(photo));
    this.#onChange();
  }

  /**
   * Leaves out damaged files, and new ones until we know their times, so that no tile jumps.
   * @param {readonly Photo[]} photos
   */
  known(photos) {
    this.fetch(photos);
    return photos
      .filter((photo) => this.#moments.has(photo.name) || this.#settled.has(versionOf(photo)))
      .filter(({ name }) => this.#looks.get(name) !== null);
  }

  /** Asks the computer if any of these files is new or has changed. @param {readonly Photo[]} photos */
  fetch(photos) {
    const versions = photos.map(versionOf).filter((version) => !this.#settled.has(version));
    if (versions.length) this.#asking ??= this.#ask(versions);
    return this.#asking;
  }

  /** @param {string[]} versions */
  async #ask(versions) {
    /** @type {Answer | undefined} without an answer, the files go by their own dates */
    const answer = await this.#room.call("times", { after: this.#revision }).catch(() => undefined);
    for (const [name, moment] of Object.entries(answer?.moments ?? {})) this.#moments.set(name, moment);
    for (const [name, look] of Object.entries(answer?.looks ?? {})) this.#looks.set(name, look);
    this.isComplete = answer?.isComplete ?? true;
    if (this.isComplete) for (const version of versions) this.#settled.add(version);
    this.#revision = answer?.revision ?? 0;
    this.#asking = undefined;
    this.#onChange();
  }
}
