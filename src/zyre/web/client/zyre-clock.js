// room.clock: the cluster's time in a page, in seconds.
import { knownOptions } from "./zyre-arguments.js";
import { random } from "./zyre-connection.js";
import { mayBeIgnored } from "./zyre-farewell.js";
import { RoomError, safely } from "./zyre-store.js";
import { ClusterTime, localTime } from "./zyre-time.js";

const BURST = 8; // questions after a new connection
const PAUSE = 4; // seconds between later questions
const GRACE = 3; // seconds in which the gateway can report the timeout of a barrier itself
const YEAR = 366 * 86400;

export function makeClock({ link }, group, onMeasured) {
  const alarms = new Set(), barriers = new Map();
  const time = new ClusterTime(() => ask(BURST)), sureListeners = new Set();
  let left = 0, isAnswered = false, timer;

  const ask = (count = left) => {
    clearTimeout(timer);
    left = count;
    link.tell("time", { sent: localTime() });
  };

  const onTime = (answer) => {
    const wasSure = isAnswered && !time.hasJumped;
    clearTimeout(timer);
    timer = setTimeout(ask, answer.error === null ? 200 : --left > 0 ? 10 * (BURST - left) : (answer.pause ?? PAUSE) * 1000);
    if (!time.measure(answer)) return;
    isAnswered = true;
    alarms.forEach((look) => look());
    onMeasured();
    if (!wasSure) sureListeners.forEach(safely);
  };

  const clock = {
    now: () => time.now() + time.presumedSleep,
    get error() { return time.error; },
    at(moment, act) {
      if (typeof act !== "function" || typeof moment !== "number" || !(Math.abs(moment - clock.now()) < YEAR)) {
        throw new RangeError(`at() takes a time in seconds such as room.clock.now() + 2, and a function; it got ${moment}`);
      }
      let alarm;
      const cancel = () => (clearTimeout(alarm), void alarms.delete(look));
      const look = () => {
        const late = clock.now() - moment;
        clearTimeout(alarm);
        if (late >= 0) return cancel(), safely(() => act(late));
        alarm = setTimeout(look, Math.min(1000, Math.ceil(-late * 1000)));
      };
      alarms.add(Object.assign(look, { cancel }));
      alarm = setTimeout(look);
      return cancel;
    },
    barrier: (name, size, options) =>
      mayBeIgnored(link, new Promise((resolve, reject) => {
        const { timeout = 0, group: within = group() } = knownOptions("room.clock.barrier", options, ["timeout", "group"]);
        if (`${name}${within}`.length > 510 || !Number.isSafeInteger(size) || !(timeout >= 0 && timeout < YEAR)) {
          throw new RangeError("barrier() takes a name, the number of guests and nodes that wait, and { timeout } in seconds");
        }
        if (link.ending) throw link.ending;
        const frame = { id: random(8), group: `${within}`, name: `${name}`, size, timeout: +timeout };
        barriers.set(frame.id, { frame, resolve, reject });
        const expire = () => barriers.delete(frame.id) && reject(new RoomError("barrier", "The time is over, and the computer does not answer."));
        if (frame.timeout) clock.at(clock.now() + Math.min(frame.timeout + GRACE, YEAR - 1), expire);
        link.tell("barrier", frame);
      })),
  };
  link.listen("visibilitychange", () => (time.onVisibility(), alarms.forEach((look) => look())));

  return {
    clock,
    stamp: () => time.stamp(),
    timeOf: (stamp) => time.timeOf(stamp),
    /** Whether the gateway has told its time on this connection, and since the last jump of the wall clock. */
    get isSure() { return isAnswered && !time.hasJumped; },
    onSure: (listener) => void sureListeners.add(listener),
    onWelcome() {
      isAnswered = false;
      ask(BURST);
      barriers.forEach(({ frame }) => link.tell("barrier", frame));
    },
    receive(frame) {
      if (frame.type === "time") return onTime(frame);
      const { resolve, reject } = barriers.get(frame.id) ?? {};
      barriers.delete(frame.id);
      if (frame.error) reject?.(new RoomError("barrier", frame.error));
      else resolve?.(frame.start);
    },
    cancelAlarms: () => alarms.forEach((look) => look.cancel()),
    /** Rejects the barriers, because the room has ended. */
    giveUp() {
      barriers.forEach(({ reject }) => reject(link.ending));
      barriers.clear();
    },
    close() {
      clearTimeout(timer);
      this.cancelAlarms();
      this.giveUp();
    },
  };
}
