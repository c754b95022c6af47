// Brings a song from this device into the queue.
import { make, t } from "./page.js";
import { MOST_SECONDS } from "./party.js";

const ENDING = /\.\w{1,5}$/;
/** Bytes and seconds up to which a song is decoded to measure it. That takes about 20 MB of memory for each minute. */
const DECODED = { bytes: 20e6, seconds: 900 };
/** The lowest rate of samples that all browsers offer. */
const RATE = 8000;
/** Milliseconds for reading a header. A phone may load nothing without a tap. */
const PATIENCE = 10_000;

/** Returns the length that the header of a song claims, or NaN. @param {File} song */
async function claimedLength(song) {
  const probe = make("audio", { preload: "metadata", src: URL.createObjectURL(song) });
  await new Promise((resolve) => {
    probe.onloadedmetadata = resolve;
    probe.onerror = resolve;
    setTimeout(resolve, PATIENCE);
    probe.load();
  });
  URL.revokeObjectURL(probe.src);
  return probe.duration;
}

/** Measures a song in place of a computer that cannot. Returns NaN for a damaged one. @param {File} song */
async function lengthOf(song) {
  const claimed = await claimedLength(song);
  if (song.size > DECODED.bytes || (Number.isFinite(claimed) && claimed > DECODED.seconds)) return claimed;
  try {
    return (await new OfflineAudioContext(1, 1, RATE).decodeAudioData(await song.arrayBuffer())).duration;
  } catch {
    return claimed;
  }
}

/**
 * Calls the program. Returns no fields if it is away.
 * @param {import("./zyre.js").Room} room @param {string} call @param {Record<string, unknown>} fields
 */
function ask(room, call, fields) {
  return room.call(call, fields).catch((error) => {
    if (error.why === "offline") return {};
    throw error;
  });
}

/**
 * Throws an error with a sentence for people.
 * @param {import("./party.js").Party} party @param {File} song @param {(part: number) => void} progress
 */
export async function addSong({ room, queue, names }, song, progress) {
  const { name, size } = song;
  await ask(room, "offer", { name, size });
  const at = room.clock.now();
  const id = `${at.toFixed(3)}-${room.uuid.slice(0, 6)}`;
  const file = await room.files.add(song, { progress, name: `${id}${ENDING.exec(name) ?? ""}` });
  const facts = await ask(room, "prepare", { file, name });
  const seconds = facts.seconds ?? (await lengthOf(song));
  if (!(seconds > 0 && seconds < MOST_SECONDS)) {
    await ask(room, "discard", { file, name });
    throw Object.assign(new Error(t("no-song")), { code: "unplayable" });
  }
  const title = name.replace(ENDING, "").replaceAll("_", " ");
  const by = names.data[room.uuid] || room.name;
  await queue.set({ [id]: { file, title, seconds, at, by, uuid: room.uuid, ...facts } });
}
