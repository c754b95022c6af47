// A program outside a browser. Its argument is the link of a site.
import { join, RoomError } from "zyre";

const room = await join("CLASS", { url: process.argv[2], name: "robot" });
const state = await room.state();
await state.set(({ scene }) => ({ scene: scene + 1 }));
await state.counter("runs").add();
await (await room.log()).append("was here");
const file = await room.files.add(new File(["hello"], "note.txt"));
const echo = await room.request(room.gateway, "echo", Uint8Array.of(255, 1).subarray(0, 1));
const refused = await state.set({ scene: NaN }).catch((error) => error instanceof RoomError && error.why);
await new Promise((resolve) => room.clock.at(room.clock.now() + 0.01, resolve));
console.log(JSON.stringify([state.data, room.me.name, file, [...echo], refused]));
room.close();
