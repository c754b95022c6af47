// Keeps a textarea and a document of the cluster in step.

import { IndexeddbPersistence } from "y-indexeddb";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";

const area = document.querySelector("textarea"), status = document.querySelector("p");
const doc = new Y.Doc(), shown = new Y.Doc(), text = shown.getText("text");
const server = new URL("documents", location).href.replace("http", "ws");
const provider = new WebsocketProvider(server, "notes", doc, { params: { key: location.hash.slice(1) } });
new IndexeddbPersistence(`${server}/notes${location.hash}`, doc); // unsent edits survive a reload and a crash

provider.on("sync", () => (area.disabled = false));
provider.on("status", ({ status: now }) => (status.textContent = now));
provider.on("connection-close", (event) => {
  if (event?.code !== 4003) return; // the link is not valid
  provider.disconnect();
  status.textContent = event.reason;
});

// A script that changes the textarea would break a word that the keyboard composes, so edits of others wait for its end.
let isComposing = false;
const catchUp = () => isComposing || Y.applyUpdate(shown, Y.encodeStateAsUpdate(doc, Y.encodeStateVector(shown)), doc);
doc.on("update", (update, origin) => origin === shown || catchUp());
shown.on("update", (update, origin) => origin === doc || Y.applyUpdate(doc, update, shown));
area.addEventListener("compositionend", () => {
  area.oninput({ isComposing: false }); // browsers differ in the order of these two events
  catchUp();
});

// An edit in the page: what differs between the beginning and the end that are equal.
area.oninput = (event) => {
  isComposing = event.isComposing;
  const old = [...text.toString()], now = [...area.value]; // characters: an emoji must not be cut in two
  let start = 0, end = 0;
  while (start < now.length && old[start] === now[start]) start++;
  while (end < Math.min(old.length, now.length) - start && old.at(-1 - end) === now.at(-1 - end)) end++;
  const place = old.slice(0, start).join("").length;
  shown.transact(() => {
    text.delete(place, old.slice(start, old.length - end).join("").length);
    text.insert(place, now.slice(start, now.length - end).join(""));
  });
};

// An edit of somebody else: the cursor stays between the letters where it was.
text.observe(({ delta }, { local }) => {
  if (local) return;
  const move = (cursor) => {
    let place = 0;
    for (const { retain = 0, insert = "", delete: deleted = 0 } of delta) {
      place += retain;
      if (place < cursor) cursor += insert.length - Math.min(deleted, cursor - place);
      place += insert.length;
    }
    return cursor;
  };
  const cursor = [move(area.selectionStart), move(area.selectionEnd)];
  area.value = text.toString();
  area.setSelectionRange(...cursor);
});
