// A game needs no server that runs it. Three things are shared, and every page draws them:
//   state   what must last: the round, the owner of each field, the results
//   people  what is only true now: the seat of each player, and the place of its brush
//   clock   when the round begins and ends, the same on all phones
// So the game goes on when the computer dies, if another one serves it.
import { Brush } from "./brush.js";
import { drawBoard, drawTime } from "./drawing.js";
import { enter, find } from "./page.js";
import { keepSeat, paintOf } from "./paints.js";
import { Game } from "./rules.js";
import { isStage, Stage } from "./zyre-kit.js";
import { reported } from "./zyre-safari.js";

/** Seconds by which a brush moves in one frame at most, so that a slow phone skips no field. */
const LONGEST_STEP = 0.1;

const plays = !isStage() || location.search === "?play";
/** @type {import("./rules.js").GameRoom} */
const room = await enter({ asks: plays });
const game = new Game(room.clock, await reported(room.state()));
const brush = new Brush(find("#board"), () => game.isRunning);
const stage = new Stage(!plays);
let hasChanged = true;
let lastFrameAt = 0;

/** @param {number} seconds */
function play(seconds) {
  const { uuid, name, seat } = room.me;
  if (seat === undefined) return;
  if (brush.move(seconds)) room.show(brush.place);
  game.paint(brush.place, { uuid, name, seat, color: paintOf(seat).color });
}

/** @param {number} now In milliseconds. */
function frame(now) {
  if (plays && game.isRunning) play(Math.min(LONGEST_STEP, (now - lastFrameAt) / 1000));
  lastFrameAt = now;
  if (hasChanged) drawBoard(room, game, stage);
  hasChanged = false;
  drawTime(game, room.clock.now());
  requestAnimationFrame(frame);
}

if (plays) {
  room.show(brush.place);
  room.people.subscribe(() => keepSeat(room, game.scores));
}
room.subscribe(() => {
  hasChanged = true;
});
addEventListener("zyre-language", () => drawBoard(room, game, stage));
find("#start").onclick = () => game.start();
Object.assign(find("#join"), { hidden: plays, href: `?play${location.hash}` });
requestAnimationFrame(frame);
