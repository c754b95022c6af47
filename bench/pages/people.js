// node people.js PORT PEOPLE SECONDS: all people move all the time, and each page gets all positions.
// Prints, in milliseconds, the age of each position that some of the pages would draw, at moments that do not depend
// on its arrival. So the age includes the wait for the next position.
import { setTimeout as pause } from "node:timers/promises";
import { join } from "./zyre/zyre.js";

const [port, people, seconds] = process.argv.slice(2).map(Number);
const STEP = 50; // ms between two moves of a person
const LOOK = 37; // ms between two looks at the positions
const WATCHERS = 10; // one process stands for all phones, and cannot draw for all of them
const WARM_UP = 3000; // ms

const rooms = [];
for (let number = 0; number < people; number++) {
  rooms.push(await join([], { url: `http://127.0.0.1:${port}/#bench` }));
}
const place = () => Math.round(Math.random() * 1000);
for (const room of rooms) {
  const move = () => room.show({ x: place(), y: place(), at: Math.floor(performance.now()) });
  setTimeout(() => setInterval(move, STEP), Math.random() * STEP);
}

const lists = new Map();
for (const room of rooms.filter((_, number) => number % Math.ceil(people / WATCHERS) === 0)) {
  room.people.subscribe((list) => lists.set(room, list));
}
await pause(WARM_UP);

const ages = [];
const end = performance.now() + seconds * 1000;
while (performance.now() < end) {
  await pause(LOOK);
  const now = performance.now();
  for (const [room, list] of lists) {
    if (list.length !== people) throw new Error(`a page has ${list.length} of ${people} people`);
    for (const { uuid, at = 0 } of list) if (uuid !== room.uuid) ages.push(Math.round(now - at));
  }
}
process.stdout.write(`${JSON.stringify(ages)}\n`, () => process.exit());
