// node clients.js KIND PORT PAGES CHANGES: one page signs up again and again, and all others follow the list.
// Prints the delay of each change at each page, in milliseconds. Each page uses the library of its server.
import { WebSocket } from "ws";

const [kind, port, pages, changes] = process.argv.slice(2), host = `127.0.0.1:${port}`;
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
process.setMaxListeners(0);

// Each function opens a page that calls `show` with each new list, and returns a function that signs up or out.
const open = {
  async zyre(show) {
    const { join } = await import("./zyre/zyre.js");
    const list = await (await join([], { url: `http://${host}/#bench` })).state();
    list.subscribe(show);
    return (name) => list.set((now) => ({ writer: now.writer ? undefined : { name } }));
  },
  async socketio(show) {
    const { io } = await import("socket.io-client");
    const socket = io(`http://${host}`, { forceNew: true, transports: ["websocket"] }).on("list", show);
    await new Promise((resolve) => socket.once("list", resolve));
    return (name) => socket.emit("toggle", { id: "writer", name });
  },
  async partykit(show) {
    const { PartySocket } = await import("partysocket");
    const socket = new PartySocket({ host, room: "trip", WebSocket });
    socket.addEventListener("message", ({ data }) => show(JSON.parse(data)));
    await new Promise((resolve) => socket.addEventListener("message", resolve));
    return (name) => socket.send(JSON.stringify({ id: "writer", name }));
  },
  async yjs(show) {
    const [{ Doc }, { WebsocketProvider }] = [await import("yjs"), await import("y-websocket")];
    const doc = new Doc(), list = doc.getMap("list");
    const provider = new WebsocketProvider(`ws://${host}`, "trip", doc, { WebSocketPolyfill: WebSocket, disableBc: true });
    provider.awareness.setLocalState(null); // the list needs no presence
    list.observe(() => show(list.toJSON()));
    await new Promise((resolve) => provider.once("synced", resolve));
    return (name) => (list.has("writer") ? list.delete("writer") : list.set("writer", { name }));
  },
}[kind];

const WARM_UP = 20, delays = [];
let began, left, done;
const toggle = await open(() => {});
for (let number = 0; number < pages; number++) {
  await open(() => {
    if (!left) return;
    delays.push(performance.now() - began);
    if (!--left) done();
  });
}
await pause(2000);
for (let number = -WARM_UP; number < changes; number++) {
  if (!number) delays.length = 0;
  await new Promise((resolve) => {
    [began, left, done] = [performance.now(), Number(pages), resolve];
    toggle("Mia");
  });
  await pause(50);
}
process.stdout.write(`${JSON.stringify(delays)}\n`, () => process.exit());
