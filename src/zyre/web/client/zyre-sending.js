// Sends the files that people choose or drop, one after the other. No interface for other pages.
import { ChosenFiles } from "./zyre-chosen.js";
import { explain, refusal } from "./zyre-refusals.js";
import { t } from "./zyre-texts.js";

/** Milliseconds after which a floating message without problems goes away. */
const FADE = 4000;

/** @typedef {(file: File, progress: (part: number) => void) => Promise<unknown>} Send */
/** @typedef {(sent: number, failed: number) => string} Done */

/** @param {File} file @param {string} cause */
const problemOf = ({ name }, cause) => t("zyre-file-problem", { name, cause }, `${name}: ${cause}`);

class Queue {
  /** @type {File[]} grows if people choose further files during an upload */
  #files = [];
  #unsent = new ChosenFiles(() => this.#saysMissing && this.#sayMissing());
  /** The last sentences about the files that earlier pages have not sent. */
  #missing = "";
  #output;
  #send;
  #done;

  /** @param {HTMLElement} output @param {Send} send @param {Done} done */
  constructor(output, send, done) {
    this.#output = output;
    this.#send = send;
    this.#done = done;
    this.#sayMissing();
  }

  get #saysMissing() {
    return Boolean(this.#missing) && this.#output.textContent === this.#missing;
  }

  get isBusy() {
    return this.#files.length > 0;
  }

  /** @param {File[]} chosen */
  async add(chosen) {
    const wasBusy = this.isBusy;
    this.#files.push(...chosen);
    this.#unsent.add(chosen);
    if (wasBusy || !chosen.length) return;
    const problems = [];
    for (const [index, file] of this.#files.entries()) {
      const problem = await this.#sendOne(file, index + 1).catch((error) => problemOf(file, explain(error)));
      if (problem) problems.push(problem);
    }
    this.#finish(problems);
  }

  closeMessage() {
    if (this.isBusy) return;
    if (this.#output.matches(".closes")) this.#unsent.forgetMissing();
    this.#say("");
  }

  /** @param {File} file @param {number} number */
  async #sendOne(file, number) {
    /** @param {number} part */
    const progress = (part) => {
      const [total, percent] = [this.#files.length, Math.round(100 * part)];
      const english = `${number} of ${total}: ${percent} %. Keep this page open.`;
      this.#say(t("zyre-sending", { number, total, percent }, english));
    };
    progress(0);
    if (!file.size) throw refusal("file-empty", "This file is empty.");
    await this.#send(file, progress);
    this.#unsent.remove(file);
  }

  /** @param {string[]} problems */
  #finish(problems) {
    const words = this.#done(this.#files.length - problems.length, problems.length);
    for (const file of this.#files.splice(0)) this.#unsent.remove(file);
    this.#missing = this.#unsent.missing();
    const trouble = [...problems, this.#missing].filter(Boolean).join("\n");
    this.#say(trouble || words, Boolean(trouble));
    if (!trouble && this.#output.matches(".progress")) {
      setTimeout(() => this.#output.textContent === words && this.closeMessage(), FADE);
    }
  }

  #sayMissing() {
    this.#missing = this.#unsent.missing();
    if (!this.isBusy) this.#say(this.#missing, Boolean(this.#missing));
  }

  /** @param {string} text */
  #say(text, needsTap = false) {
    if (this.#output.textContent !== text) this.#output.textContent = text;
    this.#output.dataset.hint = t("zyre-tap-to-close", {}, "Tap to close.");
    this.#output.classList.toggle("closes", needsTap);
  }
}

/**
 * Lets people choose files, and calls `send` for each. A failure does not keep back the other files.
 * @param {HTMLInputElement | HTMLInputElement[]} fields
 * @param {HTMLElement} output shows the progress, and then the problems, or else the words of `done`
 * @param {Send} send
 * @param {Done} done
 */
export function sendFiles(fields, output, send, done = () => "") {
  const queue = new Queue(output, send, done);
  const inputs = [fields].flat();
  for (const input of inputs) {
    input.onchange = () => {
      queue.add(Array.from(input.files ?? []));
      input.value = "";
    };
  }
  output.onclick = () => queue.closeMessage();
  addEventListener("beforeunload", (event) => queue.isBusy && event.preventDefault());
  addEventListener("dragover", (event) => event.preventDefault());
  addEventListener("drop", (event) => {
    event.preventDefault();
    if (!inputs[0].disabled) queue.add(Array.from(event.dataTransfer?.files ?? []));
  });
}
