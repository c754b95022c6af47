// The calls of each page, without its drawing. Each function opens one, and returns an object with these functions:
//   received()    the bytes on its WebSocket
//   lead(step)    the host takes one of STEPS steps before the vote; has(step) tells whether the page shows it
//   vote(choice)  chooses one of three; counts() returns the three numbers that the page shows
import { readFileSync } from "node:fs";
import { WebSocket } from "ws";
import { join } from "../zyre/zyre.js";
import { photosOf, previewOf } from "../zyre/zyre-previews.js";
import { keepAnswer } from "../zyre/zyre-rounds.js";

export const STEPS = 3;
const CHOICES = [0, 1, 2];

// Phones do not share their connections.
const pooled = fetch;
globalThis.fetch = (url, request) => pooled(url, { ...request, headers: { ...request?.headers, Connection: "close" } });

async function load(url, request) {
  const answer = await fetch(url, request);
  if (!answer.ok) throw new Error(`${url}: ${answer.status}`);
  await answer.arrayBuffer();
}

async function enter(url, crowd = true) {
  const sockets = [];
  class Counted extends WebSocket {
    constructor(address) {
      super(address);
      this.on("upgrade", ({ socket }) => sockets.push(socket));
    }
  }
  const { signal } = new AbortController(); // with one, a program is as patient as a page
  const room = await join([], { url, name: "guest", crowd, waits: true, signal, onProblem() {}, WebSocket: Counted });
  const state = await room.state();
  await load(room.places.code, { method: "POST", body: url });
  return { room, state, received: () => sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0) };
}

function ask(room, state, { id, options }) {
  const answers = state.map(`answers ${id}`);
  keepAnswer(room, state, answers, () => false);
  return {
    answer: (choice) => answers.set({ [room.uuid]: options[choice] }),
    counts: () => options.map((option) => answers.tally.data.values.get(option)),
  };
}

async function vote(url, crowd) {
  const { room, state, received } = await enter(url, crowd);
  const { id, options } = state.data.first;
  const { answer, counts } = ask(room, state, state.data.first);
  return {
    received,
    counts,
    vote: (choice) => Promise.all([answer(choice), room.shout({ vote: options[choice], id })]),
  };
}

async function talk(url) {
  const { room, state, received } = await enter(url);
  const { answer, counts } = ask(room, state, (await room.call("slides"))[STEPS].question);
  const [asked, likes] = [state.map("asked"), state.map("likes")];
  return {
    received,
    lead: (step) => Promise.all([state.set({ slide: step + 1 }), asked.set({ [step]: "Why?" })]),
    has: (step) => state.data.slide === step + 1 && step in asked.data,
    vote: (choice) => answer(choice).then(() => likes.set({ [`${room.uuid} ${choice}`]: true })),
    counts: () => counts().filter((count, choice) => count === likes.tally.data.names.get(`${choice}`)),
  };
}

async function photos(url) {
  const { room, state, received } = await enter(url);
  await Promise.all([room.call("about"), room.files.loaded]);
  const hearts = state.map("hearts");
  const shown = new Map();
  room.files.subscribe(() => {
    for (const photo of photosOf(room).filter(({ name }) => !shown.has(name))) {
      shown.set(photo.name, false);
      load(previewOf(room, photo)).then(() => shown.set(photo.name, true));
    }
  });
  return {
    received,
    lead: (step) => room.files.add(new File([readFileSync(`crowd/${step}.jpg`)], `${step}.jpg`)),
    has: (step) => shown.get(`${step}.jpg`),
    vote: (choice) => hearts.set({ [`${room.uuid} ${choice}.jpg`]: true }),
    counts: () => CHOICES.map((choice) => hearts.tally.data.names.get(`${choice}.jpg`)),
  };
}

async function socketio(url) {
  const { io } = await import("socket.io-client");
  const socket = io(url, { forceNew: true, transports: ["websocket"] });
  const options = ["Pizza", "Ramen", "Falafel"];
  const shown = await new Promise((resolve) => socket.once("counts", resolve));
  socket.on("counts", (counts) => Object.assign(shown, counts));
  return {
    received: () => socket.io.engine.transport.ws._socket.bytesRead,
    vote: (choice) => socket.emitWithAck("vote", options[choice]),
    counts: () => options.map((option) => shown[option]),
  };
}

export const pages = { vote, talk, photos, socketio, uncrowded: (url) => vote(url, false) };
