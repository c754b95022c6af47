// Each line either has the right types, or is marked as a mistake.
import { join } from "zyre";

const room = await join<{ x: number }>("GAME", { name: "Mia" });
const game = await room.state<{ scene: number; title: string }>();
const isDone: boolean = await game.set({ scene: 1, title: undefined });
await game.set(({ scene = 0 }) => scene < 3 && { scene: scene + 1 });
await game.map<string>("votes", { until: room.clock.now() + 30 }).set({ [room.uuid]: "yes" });
game.counter("likes").subscribe((total) => total.toFixed());
room.people.subscribe((people) => people.map(({ name, color, x }) => `${name} ${color} ${x?.toFixed()}`));
room.on("shout", ({ group, json }) => [group.length, json]);
room.clock.at(await room.clock.barrier("go", 2), (late) => late.toFixed());
// @ts-expect-error
game.set({ scene: "one" });
// @ts-expect-error
game.data.scene = 2;
// @ts-expect-error
room.show({ y: 1 });
