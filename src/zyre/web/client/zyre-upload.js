// Sends a file in pieces, and continues after interruptions: see shared_folder.py.
import { decode, encode } from "./zyre-connection.js";
import { isAway, isTooLarge, reasonOf, socketAddress } from "./zyre-diagnosis.js";
import { fetchSignedIn, isFromGateway, seemsLogin } from "./zyre-login.js";
import { codeOf, refusal } from "./zyre-refusals.js";
import { withDeadline } from "./zyre-requests.js";

const LARGEST_PIECE = 8 << 20; // bytes
const SMALLEST_PIECE = 8 << 10; // bytes; with a lower limit, a photo would need thousands of requests
const MOST_STRAYS = 6; // answers of a restarted server, until the room must have its new addresses
const PIECE_TIME = 20; // seconds, after which the server is asked how much has arrived
const FAREWELL = 3; // seconds for a piece after the room has ended
const MOST_STALLS = 2; // failures without progress, after which the upload of such a room ends

/** @typedef {{upload?: string, page?: {token?: string}, places?: {ending?: () => Error | undefined}}} Room */

/** The size of the pieces that the proxy of a room accepts. @type {WeakMap<Room, number>} */
const limits = new WeakMap();

/** @param {number} failures */
const backOff = (failures) => new Promise((resolve) => setTimeout(resolve, Math.min(10_000, 500 * 2 ** failures)));

/** Whether a proxy may accept the same request later. @param {Response} answer */
const isPassing = (answer) => isAway(answer) || answer.status === 408 || answer.status === 429;

/**
 * Whether a restart, or a login just now, may have outdated an answer. A server around zyre says 500 when it stops.
 * @param {Response} answer
 */
const isStray = (answer) =>
  [404, 405].includes(answer.status) || seemsLogin(answer) || (answer.status === 500 && !isFromGateway(answer));

/** @param {number} size */
const smaller = (size) => Math.max(SMALLEST_PIECE, size >> 2);

/** @param {Blob} piece */
const read = (piece) =>
  piece.arrayBuffer().catch(() => {
    throw refusal("file-changed", "This file was changed, moved or deleted. Choose it again.");
  });

/**
 * Returns the answer to one piece. Throws after an interruption.
 * @param {string} url
 * @param {ArrayBuffer} body
 * @param {number} first
 * @param {number} size of the whole file
 * @param {AbortSignal} signal
 * @returns {Promise<{answer: Response, result?: {have: number, name?: string}}>}
 */
async function put(url, body, first, size, signal) {
  const range = body.byteLength ? `${first}-${first + body.byteLength - 1}` : "*";
  const headers = { "Content-Range": `bytes ${range}/${size}` };
  const answer = await fetchSignedIn(url, { method: "PUT", body, headers, signal, redirect: "manual" });
  const hasResult = (answer.ok || answer.status === 409) && answer.headers.get("Content-Type")?.includes("json");
  return { answer, result: hasResult ? await answer.json() : undefined };
}

/**
 * Uploads a file, and returns its final name.
 * @param {Room} room
 * @param {Blob} file
 * @param {string} name
 * @param {(part: number) => void} progress
 * @param {string} id of the upload, followed by further fields of the query
 * @param {boolean} mustAsk whether the server may have a part of the file
 */
export async function send(room, file, name, progress, id, mustAsk = false) {
  let [have, failures, stalls, strays, size] = [0, 0, 0, 0, LARGEST_PIECE];
  let mayBeThere = mustAsk;
  const ending = () => room.places?.ending?.();
  const seconds = () => (ending() ? FAREWELL : PIECE_TIME);
  for (;;) {
    size = Math.min(size, limits.get(room) ?? LARGEST_PIECE);
    const piece = await read(mustAsk ? new Blob() : file.slice(have, have + size));
    const place = room.upload;
    if (!place)
      throw refusal(
        "uploads-away",
        "This computer takes no files with this link. If your host is away, try again later.",
      );
    const query = `id=${id}&by=${room.page?.token ?? ""}${mayBeThere ? "&repeated=1" : ""}`;
    const url = `${place}${encodeURIComponent(decode(encode(name)))}?${query}`;
    const socket = socketAddress(new URL("../../", place));
    const began = performance.now();
    const request = withDeadline((signal) => put(url, piece, have, file.size, signal), seconds);
    const { answer, result } = (await request.catch(() => undefined)) ?? {};
    mayBeThere ||= !result && have + piece.byteLength === file.size;
    mustAsk = !result;
    if (result) {
      const isQuick = performance.now() - began < (1000 * PIECE_TIME) / 4;
      if (piece.byteLength && isQuick) size *= 2;
      if (result.have > have) [stalls, strays] = [0, 0];
      [have, failures] = [result.have, 0];
      progress(file.size ? have / file.size : 1);
      if (result.name) return result.name;
    } else if (answer && piece.byteLength > SMALLEST_PIECE && (await isTooLarge(answer, socket))) {
      limits.set(room, smaller(piece.byteLength));
    } else if (!answer || isPassing(answer) || (isStray(answer) && strays++ < MOST_STRAYS)) {
      if (++stalls >= MOST_STALLS && ending()) throw ending();
      // Some proxies cut a request that is too large or too slow, and give no reason.
      if (piece.byteLength) size = smaller(piece.byteLength);
      await backOff(failures++);
    } else {
      const reason = await reasonOf(answer, socket);
      throw Object.assign(new Error(reason), codeOf(answer, reason));
    }
  }
}
