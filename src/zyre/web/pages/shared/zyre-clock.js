// room.clock: the cluster's time in a page, in seconds.
//
// Each answer of the gateway limits the difference between both clocks from two sides, however the delay was divided
// between the two ways. The narrowest limits of all answers count; they widen as the clocks drift.
import { random } from "./zyre-connection.js";
import { RoomError, safely } from "./zyre-store.js";

const DRIFT = 1e-4; // of a phone's clock, as for nodes
const GRAIN = 0.001; // browsers round their time to at most this
const BURST = 8; // questions after a new connection
const PAUSE = 4; // seconds between later questions
const JUMP = 0.05; // after a smaller correction, the time waits instead of going back
const YEAR = 366 * 86400;

export function makeClock({ link }, group, onMeasured) {
  const alarms = new Set(), barriers = new Map();
  const local = () => performance.now() / 1000, wall = () => Date.now() / 1000 - local();
  let low = wall(), high = low, measured = 0, wallOffset = low, ownError = Infinity, latest = 0, left = 0, timer;

  // On most phones, performance.now() stands still during sleep. Then the wall clock is all there is.
  const noticeSleep = () => {
    const slept = wall() - wallOffset;
    if (Math.abs(slept) < 0.5) return;
    wallOffset += slept;
    if (slept > 0) (low += slept), (high += slept), (ownError = Infinity), ask(BURST);
  };

  const ask = (count = left) => {
    clearTimeout(timer);
    left = count;
    link.tell("time", { sent: local() });
  };

  const onTime = ({ sent, arrived, left: answered, error }) => {
    noticeSleep();
    const at = local(), drift = (at - measured) * DRIFT, least = answered - at - GRAIN, most = arrived - sent + GRAIN;
    const isNew = ownError === Infinity || least > high + drift || most < low - drift;
    [low, high] = isNew ? [least, most] : [Math.max(least, low - drift), Math.min(most, high + drift)];
    [measured, wallOffset, ownError] = [at, wall(), error ?? Infinity];
    alarms.forEach((look) => look());
    clearTimeout(timer);
    timer = setTimeout(ask, error === null ? 200 : --left > 0 ? 10 * (BURST - left) : PAUSE * 1000);
    onMeasured();
  };

  const clock = {
    now() {
      noticeSleep();
      const time = local() + (low + high) / 2;
      return (latest = time < latest && time > latest - JUMP ? latest : time);
    },
    get error() {
      noticeSleep();
      return ownError + (high - low) / 2 + (local() - measured) * DRIFT;
    },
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
    barrier: (name, size, { timeout = 0, group: within = group() } = {}) =>
      new Promise((resolve, reject) => {
        if (`${name}${within}`.length > 510 || !Number.isSafeInteger(size) || !(timeout >= 0 && timeout < YEAR)) {
          throw new RangeError("barrier() takes a name, the number of guests and nodes that wait, and { timeout } in seconds");
        }
        const frame = { id: random(8), group: `${within}`, name: `${name}`, size, timeout: +timeout };
        barriers.set(frame.id, { frame, resolve, reject });
        link.tell("barrier", frame);
      }),
  };
  link.listen("visibilitychange", () => alarms.forEach((look) => look()));

  return {
    clock,
    onWelcome() {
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
    close() {
      clearTimeout(timer);
      alarms.forEach((look) => look.cancel());
    },
  };
}
