// node maps.js CALL CHANGES PORT KEYS PORT KEYS: one of two pages writes to a map. Both use CALL: follow or subscribe.
// Prints, for each map and each kind of write, the milliseconds until the write is confirmed and both have seen it.
// Each map has a gateway of its own. They take turns, so that other load on the computer affects both.
import { setTimeout as pause } from "node:timers/promises";
import { join } from "./zyre/zyre.js";

const call = process.argv[2];
const [changes, smallPort, smallKeys, largePort, largeKeys] = process.argv.slice(3).map(Number);
const WARM_UP = 20; // writes of each kind
const PAUSE = 6; // ms after each write: a gateway reads 100 frames of a page in a second

const WRITES = {
  plain: (map, key) => map.set({ [key]: 1 }),
  conditional: (map, key) => map.set((now) => ({ [key]: now[key] + 1 })),
  deleting: (map, key) => map.set({ [key]: undefined }),
  adding: (map, key) => map.set({ [key]: 0 }),
};
const RESULTS = { plain: 1, conditional: 2, deleting: undefined, adding: 0 };

async function openPage(port) {
  const room = await join([], { url: `http://127.0.0.1:${port}/#bench` });
  const map = (await room.state()).map("cells");
  let look = () => {};
  if (call === "follow") map.follow((changes) => look(changes));
  else map.subscribe((_data, changes) => look(changes));
  const sees = (key, value) =>
    new Promise((resolve) => {
      look = (changes) => changes.some((one) => one.key === key && one.value === value) && resolve();
    });
  return { map, sees };
}

async function openPages(port, keys) {
  const writer = await openPage(port);
  await writer.map.set(Object.fromEntries(Array.from({ length: keys }, (_, number) => [`cell ${number}`, 0])));
  const times = Object.fromEntries(Object.keys(WRITES).map((kind) => [kind, []]));
  return { writer, reader: await openPage(port), keys, times };
}

const maps = [await openPages(smallPort, smallKeys), await openPages(largePort, largeKeys)];
await pause(2000);
for (let number = 0; number < WARM_UP + changes; number++) {
  for (const [kind, write] of Object.entries(WRITES)) {
    for (const { writer, reader, keys, times } of maps) {
      const key = `cell ${Math.floor(((number * 0.618) % 1) * keys)}`;
      const began = performance.now();
      await Promise.all([writer.sees(key, RESULTS[kind]), reader.sees(key, RESULTS[kind]), write(writer.map, key)]);
      if (number >= WARM_UP) times[kind].push(performance.now() - began);
      await pause(PAUSE);
    }
  }
}
process.stdout.write(`${JSON.stringify(maps.map(({ times }) => times))}\n`, () => process.exit());
