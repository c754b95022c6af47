// node phones.js KIND LINK HOST_LINK PID PHONES SECONDS AT_ONCE: phones join and vote, beside the page of the host.
// Prints the fields of `Cost` when each page shows the exact result. PID is that of the server.
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { pages, STEPS } from "./pages.js";

const [kind, link, hostLink] = process.argv.slice(2);
const [pid, size, seconds, atOnce] = process.argv.slice(5).map(Number);
const PATIENCE = 120_000; // ms
const SETTLE = 1000; // ms in which a new page measures the clock
const TICKS = 100; // in a second of processor time

function usage() {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ").slice(11).map(Number);
  const kilobytes = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))[1];
  return { cpu: (user + system) / TICKS, memory: (kilobytes * 1024) / 1e6 };
}

/** Calls `act` with the number of each phone, evenly spread over the seconds, but only `atOnce` at a time. */
function spread(act) {
  const calls = [];
  for (let number = 0; number < size; number++) {
    calls.push(Promise.all([pause((1000 * seconds * number) / size), calls[number - atOnce]]).then(() => act(number)));
  }
  return Promise.all(calls);
}

async function untilAll(holds) {
  const end = performance.now() + PATIENCE;
  while (![host, ...phones].every(holds)) {
    if (performance.now() > end) throw new Error(`not true for all pages: ${holds}`);
    await pause(50);
  }
}

const received = () => phones.reduce((sum, phone) => sum + phone.received(), 0) / size;

const host = await pages[kind](hostLink);
await pause(SETTLE);
const before = usage();
const phones = await spread(() => pages[kind](link));
await pause(SETTLE);
const joining = received();
for (let step = 0; host.lead && step < STEPS; step++) {
  await host.lead(step);
  await untilAll((page) => page.has(step));
}
await spread((number) => phones[number].vote(number % 3));
const result = [0, 1, 2].map((choice) => Math.ceil((size - choice) / 3)).join();
await untilAll((page) => page.counts().join() === result);
const { cpu, memory } = usage();
const cost = { joining, voting: received() - joining, cpu: cpu - before.cpu, memory, growth: memory - before.memory };
process.stdout.write(JSON.stringify(cost), () => process.exit());
