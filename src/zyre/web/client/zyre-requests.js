// HTTP requests that always end. A phone that leaves the Wi-Fi gets neither an answer nor an error for many minutes.
import { isAway, reasonOf } from "./zyre-diagnosis.js";
import { parseJson } from "./zyre-json.js";
import { fetchSignedIn, isFromGateway, LoginNeeded } from "./zyre-login.js";
import { codeOf } from "./zyre-refusals.js";
import { RoomError } from "./zyre-store.js";

const ANSWER = 60; // seconds

/** @param {string} code @param {string} message */
const offline = (code, message) => Object.assign(new RoomError("offline", message), { code });

/**
 * Runs a request, and aborts it after a time. Seconds in which the page sleeps do not count.
 * @template T
 * @param {(signal: AbortSignal) => Promise<T>} request
 * @param {() => number} seconds
 * @returns {Promise<T>}
 */
export function withDeadline(request, seconds = () => ANSWER) {
  const controller = new AbortController();
  return new Promise((resolve, reject) => {
    let waited = 0;
    const timer = setInterval(() => {
      if (++waited < seconds()) return;
      clearInterval(timer);
      reject(new Error("no answer"));
      controller.abort();
    }, 1000);
    request(controller.signal)
      .then(resolve, reject)
      .finally(() => clearInterval(timer));
  });
}

/**
 * Returns the answer of the computer: JSON, or else a Blob. Throws a RoomError.
 * @param {string} url
 * @param {RequestInit} [options]
 * @param {string} [socket] the address of the WebSocket
 */
export const ask = (url, options, socket) =>
  withDeadline(async (signal) => {
    const answer = await fetchSignedIn(url, { ...options, signal });
    if (!answer.ok) {
      const reason = await reasonOf(answer, socket);
      if (isAway(answer) && !isFromGateway(answer)) throw offline("no-answer", reason);
      throw Object.assign(new RoomError(isAway(answer) ? "offline" : "call", reason), codeOf(answer, reason));
    }
    return answer.headers.get("Content-Type") === "application/json" ? answer.text().then(parseJson) : answer.blob();
  }).catch((error) => {
    if (error instanceof RoomError) throw error;
    if (error instanceof LoginNeeded) throw offline("sign-in", "Sign in again at the proxy, and try once more.");
    throw offline("no-answer", "The computer does not answer. Try again in a moment.");
  });
