// Fetches the pictures and the sound of the room, in the form that program.py describes.
import { unseal } from "./cipher.js";
import { stopwatch } from "./device.js";
import { sleep } from "./zyre-kit.js";
import { fetchSignedIn } from "./zyre-login.js";
import { timeLimit } from "./zyre-safari.js";

/** Samples of sound in a second. */
export const RATE = 16000;
/** Seconds for one request. The program answers within 3 s, also if it has nothing new. */
export const TIMEOUT = 6;
/** Seconds between two attempts without a connection. */
const RETRY = 0.2;
/** Bytes before each piece: its number and its size. */
const HEAD = 8;

/** Returns the samples of a piece of sound, from -1 to 1. @param {Uint8Array} bytes */
export function samplesOf(bytes) {
  return Float32Array.from(new Int16Array(bytes.buffer, 0, bytes.length >> 1), (sample) => sample / 32768);
}

export class Pieces {
  /** Whether the last piece did not match the secret of the link. */
  hasWrongSecret = false;
  #room;
  #secret;

  /** @param {import("./zyre.js").Room} room @param {string} secret */
  constructor(room, secret) {
    this.#room = room;
    this.#secret = secret;
  }

  /**
   * Passes each piece of a kind to `use`, and then asks for the next one.
   * @param {"picture" | "sound"} kind
   * @param {() => "all" | "few" | "none"} wanted the program paces "few", because a hidden page has slow timers
   * @param {(content: Uint8Array<ArrayBuffer>, age: () => number) => unknown} use `age` is an upper limit in seconds
   */
  async follow(kind, wanted, use) {
    let last = 0;
    while (true) {
      const isWanted = this.#room.online && wanted() !== "none";
      const pieces = isWanted && (await this.#fetch({ kind, last, slowly: wanted() === "few" }).catch(() => undefined));
      if (!pieces) await sleep(RETRY);
      for (const { number, content, age } of pieces || []) {
        last = number;
        this.hasWrongSecret = !content;
        try {
          if (content) await use(content, age);
        } catch {
          // A damaged piece counts as a missing one.
        }
      }
    }
  }

  /** @param {Record<string, unknown>} fields */
  async #fetch(fields) {
    const sinceQuestion = stopwatch();
    const answer = await fetchSignedIn(this.#room.address("next", fields), { signal: timeLimit(1000 * TIMEOUT) });
    if (!answer.ok) return undefined;
    const taken = Number(answer.headers.get("Zyre-Taken"));
    const age = () => sinceQuestion() - taken;
    const view = new DataView(await answer.arrayBuffer());
    const pieces = [];
    for (let at = 0; at < view.byteLength;) {
      const sealed = new Uint8Array(view.buffer, at + HEAD, view.getUint32(at + 4));
      pieces.push({ number: view.getUint32(at), content: unseal(this.#secret, sealed), age });
      at += HEAD + sealed.length;
    }
    return pieces;
  }
}
