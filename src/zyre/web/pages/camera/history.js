// Remembers the things that happened while nobody looked at the page.
import { format, t } from "./page.js";
import { attempt } from "./zyre-connection.js";

/** Lines that fit below the picture. */
const MOST_LINES = 3;
/** Milliseconds. A shorter spell is no news. */
const SHORTEST = 2000;
/** Milliseconds without an update that show a frozen page. In the background, timers still run every second. */
const FROZEN = 5000;
/** The key with which a tab keeps its lines over a reload. */
const STORED = "zyre-camera-history";

/** @param {number} time */
export const timeText = (time) => format.date(time, { timeStyle: "medium" });

/** Uses the wall clock, because the monotonic one may stop while a phone sleeps. */
export class History {
  /** @type {{kind: string, from: number, to: number}[]} the newest first */
  #ended = attempt(() => JSON.parse(sessionStorage.getItem(STORED) ?? "")) ?? [];
  /** @type {Map<string, number>} the start of each present spell */
  #since = new Map();
  #updatedAt = Infinity;

  get lines() {
    return this.#ended.map(({ kind, from, to }) => t(`history-${kind}`, { from: timeText(from), to: timeText(to) }));
  }

  /** @param {Record<"lost" | "loud" | "hidden" | "silenced", boolean>} spells @param {number} now */
  update(spells, now) {
    if (now - this.#updatedAt > FROZEN) {
      this.#add("frozen", this.#updatedAt, now);
      this.#since.clear();
    }
    this.#updatedAt = now;
    for (const [kind, isOn] of Object.entries(spells)) {
      const since = this.#since.get(kind) ?? now;
      if (isOn) this.#since.set(kind, since);
      else if (this.#since.delete(kind) && now - since >= SHORTEST) this.#add(kind, since, now);
    }
  }

  /** Ends the present spells. The time until the next update does not count as frozen. @param {number} now */
  pause(now) {
    this.update({ lost: false, loud: false, hidden: false, silenced: false }, now);
    this.#updatedAt = Infinity;
  }

  /** @param {string} kind @param {number} from @param {number} to */
  #add(kind, from, to) {
    this.#ended = [{ kind, from, to }, ...this.#ended].slice(0, MOST_LINES);
    attempt(() => sessionStorage.setItem(STORED, JSON.stringify(this.#ended)));
  }
}
