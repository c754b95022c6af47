// Undoes and redoes the edits of one page, and leaves those of other writers alone. The browser's own history cannot do
// that, because it does not follow the changes that a script makes.
//
// The text is a list of pieces, which includes the pieces that this page has deleted. Each piece knows the steps that
// have inserted and deleted it, so undoing a step only changes which pieces are visible. Pieces consist of whole words,
// so an undo never mixes two versions of a word.

/** @import { Edit } from "./drafts.js" */
/** @typedef {{ isUndone: boolean }} Step */
/**
 * A piece with `isGap` is a space that keeps two words apart after an undo.
 * @typedef {{ text: string, insertedBy?: Step, deletedBy: Step[], isGap?: boolean }} Piece
 */

/** The number of steps that can be undone. It limits the time for a keystroke. */
const MAX_STEPS = 500;

// The definition of a word is that of words.py.
const HIRAGANA = "[\u3041-\u309f]";
const LETTER = "[^\0\t-\r \u3000\u3041-\u309f\u3001\u3002\uff01\uff0c\uff1b\uff1f]";
const JOINED = new RegExp(`${HIRAGANA}\0${HIRAGANA}|${LETTER}\0${LETTER}|\\d(\0[ \uff0c]|[ \uff0c]\0)\\d{3}(?!\\d)`);

/** @type {(text: string, at: number) => boolean} */
export const isInWord = (text, at) => JOINED.test(`${text.slice(Math.max(0, at - 2), at)}\0${text.slice(at, at + 5)}`);

/**
 * Returns the spaces that keep the last word of `left` and the first word of `right` apart.
 * @type {(left: string, right: string) => string}
 */
function gapBetween(left, right) {
  const [end, beginning] = [left.slice(-2), right.slice(0, 5)];
  return ["", " "].find((gap) => !isInWord(end + gap + beginning, end.length)) ?? "  ";
}

/** @param {Piece} piece */
const isVisible = ({ insertedBy, deletedBy }) => !insertedBy?.isUndone && deletedBy.every((step) => step.isUndone);

/** @type {(one: Piece, other: Piece) => boolean} */
const areAlike = (one, other) =>
  !(one.isGap || other.isGap) &&
  one.insertedBy === other.insertedBy &&
  one.deletedBy.length === other.deletedBy.length &&
  one.deletedBy.every((step) => other.deletedBy.includes(step));

export class History {
  /** The visible pieces. */
  text = "";
  /** @type {Piece[]} */
  #pieces = [];
  /** @type {Step[]} */
  #done = [];
  /** @type {Step[]} */
  #undone = [];

  get canUndo() {
    return this.#done.length > 0;
  }

  get canRedo() {
    return this.#undone.length > 0;
  }

  /** Records an edit of this page. @param {Edit} edit @param {boolean} continues whether it is part of the last step */
  add(edit, continues) {
    if (!continues || !this.canUndo || this.canRedo) this.#done.push({ isUndone: false });
    for (const step of [...this.#undone.splice(0), ...this.#done.splice(0, this.#done.length - MAX_STEPS)]) {
      this.#forget(step);
    }
    this.#replace(edit, this.#done.at(-1));
  }

  /** Records an edit of another writer. @param {Edit} edit */
  follow(edit) {
    this.#replace(edit, undefined);
  }

  undo() {
    this.#move(this.#done, this.#undone);
  }

  redo() {
    this.#move(this.#undone, this.#done);
  }

  /** Toggles steps until the text changes, because others may have deleted all that a step has inserted. */
  #move(/** @type {Step[]} */ from, /** @type {Step[]} */ to) {
    for (const before = this.text; this.text === before; this.#render()) {
      const step = from.pop();
      if (!step) return;
      step.isUndone = !step.isUndone;
      to.push(step);
    }
  }

  #render() {
    const pieces = this.#pieces.filter((piece) => !piece.isGap);
    const reversed = [];
    let right = "";
    for (let index = pieces.length - 1; index >= 0; index--) {
      const piece = pieces[index];
      if (isVisible(piece)) {
        // The left side needs two characters, which may be in two pieces.
        let left = piece.text;
        for (let other = index - 1; other >= 0 && left.length < 2; other--) {
          if (isVisible(pieces[other])) left = pieces[other].text + left;
        }
        const gap = gapBetween(left, right);
        if (gap) reversed.push({ text: gap, deletedBy: [], isGap: true });
        right = (piece.text.slice(0, 5) + gap + right).slice(0, 5);
      }
      reversed.push(piece);
    }
    this.#pieces = reversed.reverse();
    this.text = this.#pieces.map((piece) => (isVisible(piece) ? piece.text : "")).join("");
  }

  /** Makes the present state of a step final. @param {Step} step */
  #forget(step) {
    const isHiddenBy = (/** @type {Piece} */ piece) =>
      step.isUndone ? piece.insertedBy === step : piece.deletedBy.includes(step);
    this.#pieces = this.#pieces.filter((piece) => !isHiddenBy(piece));
    for (const piece of this.#pieces) {
      if (piece.insertedBy === step) piece.insertedBy = undefined;
      piece.deletedBy = piece.deletedBy.filter((other) => other !== step);
    }
  }

  /** @param {Edit} edit @param {Step | undefined} step is missing for another writer */
  #replace([start, end, inserted], step) {
    const old = this.text;
    const text = old.slice(0, start) + inserted + old.slice(end);
    const growth = text.length - old.length;
    while (isInWord(old, start) || isInWord(text, start)) start--;
    while (isInWord(old, end) || isInWord(text, end + growth)) end++;
    this.text = text;

    /** @type {Piece[]} */
    const pieces = [];
    const keep = (/** @type {Piece} */ piece) => {
      const last = pieces.at(-1);
      if (last && areAlike(last, piece) && !gapBetween(last.text, piece.text)) last.text += piece.text;
      else if (piece.text) pieces.push(piece);
    };
    /** @type {Piece | undefined} */
    let added = { text: text.slice(start, end + growth), insertedBy: step, deletedBy: [] };
    let at = 0;
    for (const piece of this.#pieces) {
      if (!isVisible(piece)) {
        keep(piece);
        continue;
      }
      const [first, last] = [Math.max(0, start - at), Math.max(0, end - at)];
      at += piece.text.length;
      keep({ ...piece, text: piece.text.slice(0, first) });
      if (step && step !== piece.insertedBy) {
        keep({ ...piece, text: piece.text.slice(first, last), deletedBy: [...piece.deletedBy, step], isGap: false });
      }
      // A changed word keeps its place among the deleted pieces, and a new word follows them.
      if (added && (at > end || (at === end && start < end))) {
        keep(added);
        added = undefined;
      }
      keep({ ...piece, text: piece.text.slice(last) });
    }
    if (added) keep(added);
    this.#pieces = pieces;
  }
}
