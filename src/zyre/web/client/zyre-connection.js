// The WebSocket to the gateway, which is opened again after each interruption: see
// docs/reference/protocol/page-protocol.md.
import { Diagnosis, isAllowed } from "./zyre-diagnosis.js";
import { parseJson, toJson } from "./zyre-json.js";
import { codeOfClose } from "./zyre-refusals.js";
import { RoomError } from "./zyre-store.js";

export const random = (bytes) =>
  [...crypto.getRandomValues(new Uint8Array(bytes))].map((byte) => byte.toString(16).padStart(2, "0")).join("");

/** Returns the result of a function, or undefined if it throws: storage, for example, can be missing or forbidden. */
export const attempt = (action) => {
  try {
    return action();
  } catch {}
};

export const encode = (text) => new TextEncoder().encode(text);
export const decode = (bytes) => new TextDecoder().decode(bytes);
export const isBinary = (value) => value?.byteLength >= 0;

// A frame is JSON. If a message is not text: a length, the JSON, and the parts of the message.
export const read = (data) => {
  if (typeof data === "string") return parseJson(data);
  let at = 4 + new DataView(data).getUint32(0);
  const message = JSON.parse(decode(data.slice(4, at)));
  message.content = message.sizes.map((size) => new Uint8Array(data.slice(at, (at += size))));
  return message;
};

/** JSON would turn NaN and the infinities into null. */
const onlyFinite = (key, value) => {
  if (typeof value !== "number" || Number.isFinite(value)) return value;
  throw new RangeError(`JSON has no ${value}, as in ${JSON.stringify(key)}: send null or a text`);
};

export const write = (record, values) => {
  const content = values.map((value) =>
    typeof value === "string" || isBinary(value) ? value : toJson(value ?? null, onlyFinite));
  if (!content.some(isBinary)) return JSON.stringify({ ...record, content });
  const parts = content.map((value) =>
    isBinary(value) ? new Uint8Array(value.buffer ?? value, value.byteOffset, value.byteLength) : encode(value));
  const head = encode(JSON.stringify({ ...record, sizes: parts.map((part) => part.length) }));
  const frame = new Uint8Array(parts.reduce((size, part) => size + part.length, 4 + head.length));
  new DataView(frame.buffer).setUint32(0, head.length);
  [head, ...parts].reduce((at, part) => (frame.set(part, at), at + part.length), 4);
  return frame;
};

const UNCOUNTED = ["store", "written", "closed", "refusal", "shown", "time", "barrier"];
const joins = []; // the signals that end the rooms of this page

/** Returns the secret of the guest and the name of this tab. Outside browsers, each call is a new guest. */
const identify = (single, known, signal) => {
  const storage = (name) => (globalThis.document && attempt(() => globalThis[name])) || {};
  const phone = storage(single === false ? "sessionStorage" : "localStorage"), tab = storage("sessionStorage");
  // A room takes the place of a closed one, so that the gateway ends that one's name and groups at once.
  const free = joins.findIndex(({ aborted }) => aborted), number = free < 0 ? joins.length : free;
  const place = `zyre-tab ${number}`;
  joins[number] = signal;
  const renewed = (store, key, bytes, value = random(bytes)) => (attempt(() => (store[key] = value)), value);
  const identity = {
    phone,
    guest: phone.zyre || renewed(phone, "zyre", 16, known),
    name: single === undefined ? tab[place] || renewed(tab, place, 8) : "",
    renew() { // a copied tab has the storage of its original
      if (single === false) identity.guest = renewed(phone, "zyre", 16);
      else identity.name = renewed(tab, place, 8);
    },
  };
  return identity;
};

/** Connects to a gateway. `hello` returns further fields for the first frame. `on` gets each frame, and "offline" and
 * "refused". Counted frames wait until `release` is called. */
export function connect({ home, key, single, crowd, waits, guest, WebSocket, hello, on, mirrors, onProblem }) {
  const page = random(8), events = new AbortController(), identity = identify(single, guest, events.signal);
  const diagnosis = new Diagnosis(home, events.signal, onProblem);
  const passes = new Map(); // only `home` gets the key: each other gateway gets a pass that opens no other
  let urls = [home], held = [];
  let seen = 0, acked = 0, tries = 0, taken = 0, takenSize = 0, wasOpen, isExpecting, socket, timer, end;

  let renewAt = 0; // a new timer for each frame would take longer than most frames
  const later = (seconds) => {
    renewAt = 0;
    clearTimeout(timer);
    timer = setTimeout(open, seconds * 1000);
  };
  const expectAnswer = () => isExpecting || ((isExpecting = true), later(8));

  const giveUp = (why) => (link.ending = new RoomError("left", why));

  const disconnect = () => {
    if (socket) {
      socket.onopen = socket.onmessage = socket.onclose = null;
      socket.close();
    }
    held &&= [];
    if (!link.isOpen) return;
    link.isOpen = false;
    on({ type: "offline", ...end });
  };

  const open = () => {
    disconnect();
    // All tabs of a guest must use one gateway: otherwise, the gateways take the guest from each other for ever.
    const shared = identity.phone["zyre-gateway"], isShared = wasOpen && !tries && [home, ...urls].includes(shared);
    socket = new WebSocket((link.url = isShared ? shared : urls[tries % urls.length]));
    link.pass = link.url === home ? key : passes.get(link.url);
    diagnosis.watch(socket, link.url);
    tries++;
    socket.binaryType = "arraybuffer";
    socket.onopen = () =>
      socket.send(toJson({ type: "hello", guest: identity.guest, tab: identity.name, key: link.pass, page, seen, ...hello() }));
    socket.onmessage = ({ data }) => receive(read(data), data.length || data.byteLength);
    socket.onerror = () => {}; // without this, Node.js ends the program
    socket.onclose = ({ code, reason: why }) => {
      end = { code, why };
      if (code === 4001 && !single && !events.signal.aborted) identity.renew();
      disconnect();
      link.isWaiting = waits && code === 4003 && diagnosis.waitsForPlace(why);
      if (link.isWaiting) later(2 + 4 * Math.random());
      else if (code === 4003 && link.url !== home && !events.signal.aborted) { // the page's own computer may come back
        urls = [...new Set([home, ...urls])].filter((url) => url !== link.url);
        if (urls.length === 1) on({ type: "refused", code: codeOfClose(why), why });
        later(0.2);
      } else if (code === 4003 || (single && code === 4001) || (code === 1002 && !wasOpen)) clearTimeout(timer), giveUp(why), on({ type: "refused", code: codeOfClose(why), why, isFinal: true });
      else if (!events.signal.aborted) later(Math.min(5, 0.1 * 2 ** tries) * (0.5 + Math.random())); // not all phones at once
    };
    // A slow computer that a whole crowd joins would otherwise answer only attempts that have been given up.
    later(crowd && tries > urls.length ? 15 + 30 * Math.random() : 8);
  };

  const noteGateways = ({ gateways, passes: given }) => {
    for (const url of gateways) passes.set(url, given[url] || passes.get(url) || "");
    urls = [...new Set([link.url, ...gateways.filter(isAllowed), home])];
  };

  const receive = (message, size) => {
    isExpecting = false;
    const now = (diagnosis.heardAt = Math.floor(performance.now()));
    if (now >= renewAt) later(25), (renewAt = now + 1000 + Math.floor(4000 * Math.random())); // a gateway is never silent for over 10 s
    if (Array.isArray(message)) return noteTaken(size), mirrors.get(message[0])?.advance(message[1], message[2]);
    const { type } = message;
    if (message.gateways) noteGateways(message);
    if (UNCOUNTED.includes(type)) return take(message, size);
    if (!("got" in message)) return held ? held.push([message, size]) : count(message, size);
    if (type === "ack") return on(message);
    if (message.fresh) seen = acked = 0;
    attempt(() => (identity.phone["zyre-gateway"] = link.url));
    diagnosis.onWelcome(message);
    link.isOpen = wasOpen = true;
    tries = taken = takenSize = 0;
    end = undefined;
    if (!events.signal.aborted) link.ending = undefined;
    on(message);
  };

  const count = (message, size) => {
    if (++seen - acked > 31 || size > 8000) socket.send(JSON.stringify({ type: "ack", seen: (acked = seen) }));
    on(message);
  };

  const mostTaken = Math.round(16384 * (1 + Math.random())); // not all phones at once
  const noteTaken = (size) => {
    taken++;
    takenSize += size;
    if (takenSize > mostTaken) link.tell("took", { count: taken }), (taken = takenSize = 0);
  };
  const take = (message, size) => {
    if (["store", "written", "closed"].includes(message.type) && !message.confirm) noteTaken(size);
    on(message);
  };

  const link = {
    key,
    page,
    identity,
    isOpen: false,
    get problem() { return diagnosis.problem; },
    get silence() { return performance.now() - diagnosis.heardAt; },
    get isHome() { return link.url === home; },
    /** The error for further calls, after the room was closed or refused. */
    ending: undefined,
    /** Sends a counted frame over the open connection. */
    send: (frame) => (socket.send(frame), expectAnswer()),
    /** Sends a frame only if there is a connection. The caller repeats it after the next "welcome". */
    tell(type, fields) {
      if (!link.isOpen) return;
      socket.send(toJson({ type, ...fields }));
      if (["open", "write", "time"].includes(type)) expectAnswer();
    },
    release() {
      const frames = held ?? [];
      held = null;
      frames.forEach((frame) => count(...frame));
    },
    /** Listens to the browser until `close`. */
    listen(type, listener) {
      if (!globalThis.document) return;
      (type === "visibilitychange" ? document : window).addEventListener(type, listener, { signal: events.signal });
    },
    /** Keeps the present connection, but opens no further one. */
    retire: () => (giveUp("The room was closed."), events.abort()),
    close() {
      link.tell("bye");
      events.abort();
      clearTimeout(timer);
      disconnect();
    },
  };

  // After a sleep, the connection may be dead.
  link.listen("online", open);
  link.listen("offline", () => (disconnect(), later(1)));
  link.listen("visibilitychange", () => document.hidden || open());
  link.listen("pagehide", () => link.tell("bye"));
  open();
  return link;
}
