// Lets a closed room wait for its last confirmations, and end its promises without ending the program.

const PATIENCE = 3000; // ms for each further answer of the gateway

/** @type {WeakSet<Error>} the ends of rooms that were reported; a timer may go on writing */
const reported = new WeakSet();

/**
 * Returns the promise of a call that programs often do not await. Node.js, Deno and Bun end a program for a rejection
 * without a handler. If the end of the room is its cause, the program gets a warning, and goes on.
 * @template T
 * @param {{ ending?: Error }} link
 * @param {Promise<T>} promise
 * @returns {Promise<T>}
 */
export function mayBeIgnored(link, promise) {
  if (globalThis.document) return promise;
  const result = promise.catch((error) => {
    if (link.ending) {
      result.catch(() => {});
      if (!reported.has(link.ending)) console.warn(`zyre: a call has failed. ${error?.message}`);
      reported.add(link.ending);
    }
    throw error;
  });
  return result;
}

export class Farewell {
  #wake = () => {};

  /** Call this after each answer, and when the connection has ended. */
  onProgress() {
    this.#wake();
  }

  /** @param {() => boolean} isBusy whether an answer is still to come */
  async wait(isBusy) {
    for (let isAnswered = true; isAnswered && isBusy();) {
      let timer = 0;
      isAnswered = await new Promise((resolve) => {
        timer = setTimeout(resolve, PATIENCE);
        this.#wake = () => resolve(true);
      });
      clearTimeout(timer);
    }
  }
}
