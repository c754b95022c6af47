// Runs the history of the notes against random edits: node notes_history.mjs HISTORY_URL WORD_PATTERN
import assert from "node:assert/strict";

const { History, isInWord } = await import(process.argv[2]);
const WORD = new RegExp(process.argv[3], "gs");
const PIECES = [..."100 200 15 7 3.50 milk tea a 東京 を 。".split(" "), ..."     \n\n"];

let seed = 1;
function below(limit) {
  seed = (seed * 48271) % 2147483647;
  return seed % limit;
}
const someText = (most) => Array.from({ length: below(most + 1) }, () => PIECES[below(PIECES.length)]).join("");
const words = (text) => (text.match(WORD) ?? []).filter((word) => word.trim());

function someEdit({ text }) {
  const start = below(text.length + 1);
  return [start, Math.min(text.length, start + [0, 0, 1, 2, 5, 99][below(6)]), someText(3)];
}

function begin() {
  const history = new History();
  history.follow([0, 0, someText(25)]);
  return history;
}

// The page and the program agree on what a word is.
for (let round = 0; round < 500; round++) {
  const text = someText(25);
  const starts = new Set([...text.matchAll(WORD)].map(({ index }) => index));
  for (let at = 0; at < text.length; at++) assert.equal(isInWord(text, at), !starts.has(at), `${text} ${at}`);
}

// Without other writers, undo and redo pass through exactly the earlier texts.
for (let round = 0; round < 500; round++) {
  const history = begin();
  const texts = [history.text];
  for (let step = 0; step < 8; step++) {
    for (let edit = 0, count = 1 + below(3); edit < count; edit++) history.add(someEdit(history), edit > 0);
    if (history.text !== texts.at(-1)) texts.push(history.text);
  }
  for (const text of texts.toReversed().slice(1)) {
    history.undo();
    assert.equal(history.text, text);
  }
  for (const text of texts.slice(1)) {
    history.redo();
    assert.equal(history.text, text);
  }
}

// Beside other writers, undo and redo make up no word, and remove none that another writer has just added.
for (let round = 0; round < 500; round++) {
  const history = begin();
  const typed = new Set(words(history.text));
  for (let step = 0; step < 30; step++) {
    const before = new Set(words(history.text));
    const isOwn = below(2) === 0;
    if (isOwn) history.add(someEdit(history), below(2) === 0);
    else history.follow(someEdit(history));
    const added = words(history.text).filter((word) => !before.has(word));
    for (const word of added) typed.add(word);
    for (let moves = below(4); moves > 0; moves--) {
      history[below(3) ? "undo" : "redo"]();
      const now = words(history.text);
      for (const word of now) assert(typed.has(word), `${word} in round ${round}`);
      for (const word of isOwn ? [] : added) assert(now.includes(word), `${word} in round ${round}`);
    }
  }
}

// The oldest steps become final.
const history = new History();
for (let step = 0; step < 600; step++) history.add([history.text.length, history.text.length, "a "], false);
for (let step = 0; step < 600; step++) history.undo();
assert.equal(history.text, "a ".repeat(100));
