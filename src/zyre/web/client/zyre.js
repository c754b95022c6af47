// Joins a zyre cluster from a page: see docs/guides/web/first-page.md, and zyre.d.ts for all calls.
import { checkWord, JOIN_OPTIONS, knownOptions } from "./zyre-arguments.js";
import { makeClock } from "./zyre-clock.js";
import { connect } from "./zyre-connection.js";
import { socketAddress } from "./zyre-diagnosis.js";
import { mayBeIgnored } from "./zyre-farewell.js";
import { toJson } from "./zyre-json.js";
import { unlockFolder, withLink } from "./zyre-link.js";
import { makeRoomListeners } from "./zyre-listeners.js";
import { openFiles } from "./zyre-lists.js";
import { openLog } from "./zyre-log.js";
import { addMessages } from "./zyre-messages.js";
import { Outbox } from "./zyre-outbox.js";
import { Outgoing } from "./zyre-outgoing.js";
import { openPeople } from "./zyre-people.js";
import { explain, refusal } from "./zyre-refusals.js";
import { ask } from "./zyre-requests.js";
import { openState } from "./zyre-state.js";
import { RoomError, safely } from "./zyre-store.js";
import { needTexts, readsEnglish } from "./zyre-texts.js";
import { Topics } from "./zyre-topics.js";
import { forgottenGuest } from "./zyre-unsent.js";
import { newId, queryOf } from "./zyre-values.js";

export { siteUrl } from "./zyre-link.js";
export { explain, RoomError };

const PATIENCE = 15; // seconds for which a program tries a link; a page tries for ever
const EVENTS = "shout whisper request enter exit join leave updated welcome offline gap refused repeated".split(" ");

export function join(groups = [], given) {
  const options = knownOptions("join", given, JOIN_OPTIONS);
  return withLink(options, (site, key) => joinAt(site, key, groups, options));
}

async function joinAt(site, key, groups, options) {
  const { url, single, crowd, waits, WebSocket = globalThis.WebSocket } = options;
  const headers = Object.fromEntries(Object.entries(options.headers ?? {}).map(([name, value]) => [name, `${value ?? ""}`]));
  const listeners = Object.create(null), mirrors = new Map(), opened = new Map(), wanted = [].concat(groups);
  let { name } = options, people, files, closing, onListening, onMeasured, onWelcome, onRefused;

  const emit = (type, message) => listeners[type]?.forEach((listener) => safely(() => listener({ type, ...message })));
  const { subscribe, onChange, onUnsent } = makeRoomListeners(() => outbox.size);
  const beside = (place) => place && new URL(`./${place}`, link.url.replace("ws", "http")).href; // at the present gateway
  const firstGroup = () => wanted[0] ?? room.groups[0];

  // Each store is opened once. After a refusal, it can be tried again.
  const once = async (kind, group = firstGroup(), open) => {
    if (typeof group !== "string" || group.length > 255) {
      throw new RoomError("store", `${kind}() needs the name of a group. Serve the page with --group NAME, or build it with the plugin zyre/vite.`);
    }
    const place = `${kind} ${group}`;
    if (!opened.has(place)) outbox.checkJoined();
    if (!opened.has(place)) opened.set(place, open(group));
    const error = new RoomError("", ""); // now, because only Chromium finds the caller later
    return opened.get(place).catch(({ why, message }) => {
      opened.delete(place);
      throw Object.assign(error, { why, message, stack: error.stack?.replace(/^(Room)?Error.*/, () => `RoomError: ${message}`) });
    });
  };

  const room = {
    key,
    get online() { return link.isOpen && !closing; },
    get unsent() { return outbox.size; },
    get unstored() { return outbox.isUnstored || outgoing.isUnstored; },
    get people() { return people.store; },
    get me() { return people.me(); },
    get files() { return (files ??= openFiles(context)); },
    on(type, listener) {
      if (type !== "gateways") checkWord("room.on", "event", type, EVENTS); // that one is only for zyre-invite.js
      (listeners[type] ||= []).push(listener);
      return room;
    },
    off(type, listener) {
      checkWord("room.off", "event", type, EVENTS);
      listeners[type] = listeners[type]?.filter((other) => other !== listener);
      if (!listeners[type]?.length) delete listeners[type];
    },
    subscribe: (first, listener) => (typeof first === "string" ? topics.subscribe(first, listener) : subscribe(first)),
    show(fields) {
      people.show(fields);
      if (link.ending && Object.values(fields).some((value) => value !== undefined)) outgoing.refuse("show");
    },
    newId: () => newId(room.clock.now()),
    state: (group) => once("state", group, (group) => openState({ ...context, time, outbox }, group)),
    log(group, options) {
      const { latest = 1000 } = knownOptions("room.log", options, ["latest"]);
      return once("log", group, (group) => openLog({ ...context, time, outbox }, group, Math.max(1, Math.min(1e9, Math.floor(latest) || 1))));
    },
    sent: () => mayBeIgnored(link, outgoing.sent()),
    address(name, fields = {}) {
      if (!room.page) throw new RoomError("call", "This page has no program. Serve it with: zyre web --add FOLDER");
      return `${beside(`calls/${room.page.token}/${name}`)}?${queryOf(fields)}`;
    },
    async call(name, { body, ...fields } = {}) {
      const headers = { "Content-Type": body ? "application/octet-stream" : "application/json" };
      return ask(room.address(name, body && fields), { method: "POST", headers, body: body ?? toJson(fields) }, link.url);
    },
    close() {
      if (closing) return;
      link.retire();
      time.cancelAlarms();
      closing = Promise.all([outbox.close(), outgoing.close()]).then(end);
      if (!((outbox.size || outgoing.size) && link.isOpen)) end();
    },
  };

  const end = () => {
    link.close();
    time.close();
    messages.giveUp();
    mirrors.forEach(({ timer }) => clearTimeout(timer));
  };

  const welcome = ({ files, folder, upload, merges, receipts, proxied, person, topics: _, ...message }) => {
    if (message.fresh) room.peers.clear();
    if (folder && link.isHome) unlockFolder(site, folder);
    Object.assign(room, message, { places: { files, code: beside("zyre.qr"), key: link.pass }, download: beside(files), upload: beside(upload) });
    if (upload) import("./files.js").catch(() => {}); // at the first upload, the server may be away or ask for a login
    room.places.ending = () => link.ending;
    room.places.stores = () => [...opened.values()];
    room.places.silence = () => link.silence;
    name = message.name;
    time.onWelcome();
    outbox.onWelcome(message, link.isHome);
    topics.onWelcome(message.fresh); // before the waiting messages, which may cause publications
    outgoing.onWelcome({ ...message, receipts });
    mirrors.forEach((mirror) => mirror.open());
    people ??= openPeople(context, time, crowd ? undefined : firstGroup());
    people.onWelcome(person);
    onWelcome();
    onChange();
    emit("welcome", message);
  };

  const on = (frame) => {
    const { type, store } = frame;
    if (type === "welcome") return welcome(frame);
    if (type === "ack") return outgoing.onAck(frame.got);
    if (type === "time" || type === "barrier") return time.receive(frame);
    if (type === "shown") return people.onShown(frame);
    if (store !== undefined) return mirrors.get(store)?.receive(frame);
    if (type === "refusal") return emit("refused", { what: frame.what, why: frame.error });
    if (type === "offline") mirrors.forEach((mirror) => (mirror.isCurrent = false)), outbox.onOffline(), outgoing.onOffline(), onChange();
    if (type === "refused" && frame.isFinal) outbox.onRefused(frame.why), outgoing.giveUp(), messages.giveUp(), time.giveUp();
    if (type === "refused" && !frame.what) onRefused(refusal(frame.code, frame.why));
    if (!closing || type === "offline") messages.receive(frame);
  };

  const hello = () => {
    const color = Number(link.identity.phone["zyre-color"] ?? -1) | 0;
    return { name: `${name ?? ""}`, headers, groups: wanted, color, merges: true, crowd: Boolean(crowd), hidden: globalThis.document?.hidden, ...people?.hello };
  };
  const texts = readsEnglish() || needTexts(site); // now, because the server may be away when a text is needed
  const guest = single === false ? undefined : await forgottenGuest();
  options.signal?.throwIfAborted();
  const link = connect({ home: socketAddress(site), key, single, crowd, waits, guest, WebSocket, hello, on, mirrors, onProblem: options.onProblem });
  const context = { room, link, emit, listeners, mirrors, onChange, onUnsent, crowd };
  const time = makeClock(context, firstGroup, () => onMeasured());
  const outbox = new Outbox({ ...context, time }, { site, isOfTab: single === false });
  const listening = new Promise((resolve) => (onListening = resolve));
  const outgoing = new Outgoing({ ...context, time, outbox, listening }, { site, isOfTab: single === false }, options.keepMessages);
  const topics = new Topics(link);
  const messages = addMessages({ ...context, outgoing, topics }, firstGroup, headers);
  room.clock = time.clock;

  const measured = new Promise((resolve) => (onMeasured = resolve));
  const welcomed = new Promise((resolve) => (onWelcome = resolve));
  const refused = new Promise((_, reject) => (onRefused = reject));
  const abort = () => (onRefused(options.signal.reason), room.close());
  options.signal?.addEventListener("abort", abort);
  const silence = `No answer from ${site.origin}. Does "zyre web" run there?`;
  const warn = () => link.problem || ((options.onProblem ?? console.error)(silence), welcomed.then(() => options.onProblem?.("")));
  const timer = setTimeout(() => (url && !options.signal && !link.isWaiting ? onRefused(new Error(link.problem || silence)) : warn()), PATIENCE * 1000);
  try {
    await Promise.race([refused, welcomed.then(() => Promise.all([measured.then(() => outgoing.start()), people.loaded]))]);
  } catch (error) {
    options.signal?.removeEventListener("abort", abort);
    room.close();
    if (!options.signal?.aborted) await texts; // for explain()
    throw error;
  } finally {
    clearTimeout(timer);
  }
  Promise.resolve(options.listening).then(() => setTimeout(() => (onListening(), link.release()))); // the page must first get the chance to add its listeners
  return room;
}
