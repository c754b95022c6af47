// Connects the history to the textarea: to its edits, the keys, the browser's own commands, and the two buttons.
import { editBetween } from "./drafts.js";
import { History } from "./history.js";
import { find } from "./page.js";

/** @import { Edit } from "./drafts.js" */
/** @typedef {{ text: string, isOwn: boolean }} Version a text, and whether this page has changed it last */

const STEP_PAUSE = 2000; // ms without typing after which a new step begins
const TYPING = /^(insertText|insertCompositionText|deleteContent)/;

export class Undo {
  #history = new History();
  /** The last input, and the cursor after it. */
  #last = { type: "", time: 0, cursor: -1 };
  /** Whether the input that has begun belongs to the last step. */
  #continues = false;
  #area;
  #onChange;

  /**
   * @param {HTMLTextAreaElement} area
   * @param {Version[]} versions the texts from before this module was loaded
   * @param {() => void} onChange is called after each undo and redo
   */
  constructor(area, versions, onChange) {
    this.#area = area;
    this.#onChange = onChange;
    for (const { text, isOwn } of versions) {
      const edit = editBetween(this.#history.text, text);
      if (isOwn) this.#history.add(edit, false);
      else this.#history.follow(edit);
    }
    this.#draw();
    area.addEventListener("beforeinput", (event) => this.#beforeInput(event));
    area.addEventListener("keydown", (event) => this.#onKey(event));
    area.addEventListener("compositionstart", () => {
      this.#last.type = "";
    });
    // This must run before the listener of the editor, which would record the result of the browser's own undo.
    addEventListener("input", (event) => event.target === area && this.#afterInput(event), true);
    for (const name of ["undo", "redo"]) {
      const button = /** @type {HTMLElement} */ (find(`#${name}`));
      button.addEventListener("click", () => this.#move(name === "undo"));
      button.addEventListener("mousedown", (event) => event.preventDefault()); // keeps the keyboard open
    }
  }

  /** Records what the person has changed. */
  record() {
    const { value } = this.#area;
    if (value === this.#history.text) return;
    this.#history.add(editBetween(this.#history.text, value), this.#continues);
    this.#continues = false;
    this.#draw();
  }

  /** Records an edit of another writer. @param {Edit} edit */
  follow([start, end, text]) {
    this.#history.follow([start, end, text]);
    if (this.#last.cursor > end) this.#last.cursor += text.length - (end - start);
  }

  #draw() {
    find("#undo")?.setAttribute("aria-disabled", `${!this.#history.canUndo}`);
    find("#redo")?.setAttribute("aria-disabled", `${!this.#history.canRedo}`);
  }

  /** @param {boolean} isUndo or else it redoes a step */
  #move(isUndo) {
    if (isUndo) this.#history.undo();
    else this.#history.redo();
    if (this.#area.value !== this.#history.text) {
      const [start, end, text] = editBetween(this.#area.value, this.#history.text);
      this.#area.setRangeText(text, start, end, "end");
    }
    this.#last.type = "";
    this.#draw();
    this.#onChange();
  }

  /** @param {InputEvent} event */
  #beforeInput(event) {
    const { inputType, timeStamp } = event;
    if (inputType.startsWith("history") && event.cancelable) {
      event.preventDefault();
      this.#move(inputType === "historyUndo");
    }
    const { selectionStart: start, selectionEnd: end } = this.#area;
    const { type, time, cursor } = this.#last;
    const isNext = start === end && end === cursor && timeStamp - time < STEP_PAUSE;
    // A composed word is one step, however long it takes.
    const isComposed = type.includes("Composition") && inputType.includes("Composition");
    this.#continues = isComposed || (isNext && inputType === type && TYPING.test(type));
  }

  /** @param {Event} event */
  #afterInput(event) {
    const { inputType = "", timeStamp } = /** @type {InputEvent} */ (event);
    // If the browser has used its own history without asking, its result is overwritten.
    if (inputType.startsWith("history")) this.#move(inputType === "historyUndo");
    else this.#last = { type: inputType, time: timeStamp, cursor: this.#area.selectionEnd };
  }

  /** A browser sends no `beforeinput` for these keys while its own history is empty. @param {KeyboardEvent} event */
  #onKey(event) {
    if (!(event.ctrlKey || event.metaKey) || event.altKey) return;
    // On a keyboard without Latin letters, the shortcuts have the places of an American keyboard.
    const letter = (/^[ -~]$/.test(event.key) ? event.key : event.code.replace("Key", "")).toLowerCase();
    if (letter !== "z" && !(letter === "y" && event.ctrlKey)) return;
    event.preventDefault();
    this.#move(letter === "z" && !event.shiftKey);
  }
}
