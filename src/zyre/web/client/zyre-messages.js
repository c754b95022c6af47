// Peers, messages and requests of a room: see docs/reference/web.md.
import { knownOptions } from "./zyre-arguments.js";
import { attempt, decode, isBinary } from "./zyre-connection.js";
import { parseJson } from "./zyre-json.js";
import { setOwn } from "./zyre-values.js";

// The text of a frame, or its bytes if they are not text.
const textOrBytes = (frame) =>
  isBinary(frame) ? (attempt(() => new TextDecoder("utf-8", { fatal: true }).decode(frame)) ?? frame) : frame;

// A function's result is JSON, unless Python has sent it in the format for arrays.
const onlyJson = (name, result) => {
  if (!isBinary(result) || result[0] !== 0x89) return result;
  throw new Error(`the result of ${name} has NaN, bytes or arrays instead of JSON; room.request returns its bytes`);
};

/** Adds `text` and `json` to an event with content. */
export const withText = (message) => {
  if (!message.content) return message;
  const [first] = message.content, text = isBinary(first) ? decode(first) : first;
  return Object.assign(message, { text, json: attempt(() => parseJson(text)) });
};

/** Adds the methods for messages to a room, and returns the functions that process their frames and end them. */
export function addMessages({ room, link, outgoing, topics, emit, listeners }, group, headers) {
  const peers = new Map(), calls = new Map();
  let calling = Math.floor(Math.random() * 2 ** 48); // all tabs of a guest get each answer

  const settle = ({ id, error, content, json }) => {
    const { resolve, reject, timer, cancel } = calls.get(id) ?? {};
    if (!calls.delete(id)) return;
    clearTimeout(timer);
    cancel(); // a request that has failed must not be sent later
    if (content) resolve(json === undefined ? textOrBytes(content[0]) : json);
    else reject(link.ending ?? new Error(error));
  };

  const answer = async (request) => {
    const { id } = request;
    try {
      if (!listeners.request) return outgoing.send("answer", { id, error: "" });
      outgoing.send("answer", { id }, [await listeners.request[0](request)]);
    } catch (error) {
      outgoing.send("answer", { id, error: `${error}` });
      // A listener may throw to refuse, but these are mistakes in the page.
      if (globalThis.document && (error instanceof ReferenceError || error instanceof TypeError)) throw error;
    }
  };

  Object.assign(room, {
    peers,
    shout: (...values) => room.shoutTo(group(), ...values),
    shoutTo: (group, ...values) => void outgoing.send("shout", { group }, values),
    publish: (group, value) =>
      void outgoing.send("shout", { group, echo: true }, [typeof value === "string" ? JSON.stringify(value) : value]),
    remote(name, options) {
      const { peer } = knownOptions("room.remote", options, ["peer"]);
      return (...values) => room.request(peer, name, values).then((result) => onlyJson(name, result));
    },
    whisper: (peer, ...values) => void outgoing.send("whisper", { peer }, values),
    request: (peer, service, ...values) =>
      new Promise((resolve, reject) => {
        if (link.ending) throw link.ending;
        const id = ++calling;
        const cancel = outgoing.send("request", { id, peer, service }, values);
        calls.set(id, { resolve, reject, cancel, timer: setTimeout(settle, 15000, { id, error: "no answer" }) });
      }),
    set(header, value) {
      setOwn(headers, header, `${value}`);
      outgoing.send("header", { name: header, value: `${value}` });
    },
  });

  const giveUp = () => calls.forEach((_, id) => settle({ id }));

  const receive = (message) => {
    const { type, peer, group } = message, known = peers.get(peer);
    if (type === "enter") peers.set(peer, { ...message, groups: new Set(message.groups) });
    if (type === "exit") peers.delete(peer);
    if (type === "join") known.groups.add(group);
    if (type === "leave") known.groups.delete(group);
    if (type === "updated") {
      for (const [name, value] of Object.entries(message.changed)) setOwn(known.headers, name, value);
      message.removed.forEach((header) => delete known.headers[header]);
    }
    withText(message);
    if (message.patterns) topics.receive(message);
    if (message.what === "subscribe" && !listeners.refused) console.warn(message.why);
    if (type === "request") answer(message);
    else if (type === "answer") settle(message);
    else if (type !== "publication") emit(type, message);
  };
  return { receive, giveUp };
}
