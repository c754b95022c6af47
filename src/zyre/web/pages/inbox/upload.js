// Sends a chosen file by WebDAV. The computer finds a free name, and knows a repeated file by its content.
import { t } from "./page.js";
import { sleep } from "./zyre-kit.js";

/** Attempts for one file, and the seconds between them: a minute, for a restart or a gap in the Wi-Fi. */
const ATTEMPTS = 20;
const PAUSE = 3;
/** No answer, or that of a proxy whose computer is away. */
const INTERRUPTED = [0, 502, 503, 504];
/** @type {Record<number, string>} */
const CODES = { 401: "account-ended", 403: "upload-forbidden", 413: "upload-too-large", 507: "upload-no-room" };

/** @param {string} code */
const refusal = (code) => Object.assign(new Error(t(`refusal-${code}`)), { code });

/**
 * Resolves to whether the file was new to the computer.
 * @param {import("./account.js").Account} account
 * @param {File} file
 * @param {(part: number) => void} progress
 */
export async function upload(account, file, progress) {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const answer = await put(account, file, progress);
    if (answer.status === 201 || answer.status === 204) return answer.getResponseHeader("X-Zyre-Add") !== "known";
    if (!INTERRUPTED.includes(answer.status)) throw refusal(CODES[answer.status] ?? "upload-not-stored");
    await sleep(PAUSE);
  }
  throw refusal("upload-not-arrived");
}

/**
 * Only XMLHttpRequest tells the progress of an upload.
 * @param {import("./account.js").Account} account
 * @param {File} file
 * @param {(part: number) => void} progress
 * @returns {Promise<XMLHttpRequest>}
 */
function put({ address, user, password }, file, progress) {
  return new Promise((resolve) => {
    const request = new XMLHttpRequest();
    request.open("PUT", address + encodeURIComponent(file.name));
    request.setRequestHeader("Authorization", `Basic ${btoa(`${user}:${password}`)}`);
    request.setRequestHeader("X-OC-Mtime", `${Math.max(0, Math.floor(file.lastModified / 1000))}`);
    request.setRequestHeader("X-Zyre-Add", "1");
    request.upload.onprogress = ({ loaded }) => progress(loaded / file.size);
    request.onloadend = () => resolve(request);
    request.send(file);
  });
}
