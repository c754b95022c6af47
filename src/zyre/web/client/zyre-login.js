// Notices that a proxy wants the person to sign in again, and when that is done: see docs/reference/proxies.md.

const TIMEOUT = 4000; // ms for the answer to a probe
const PAUSE = 3000; // ms between two probes

export const SIGN_IN =
  "The proxy asks for a login or password. Sign in again in a new tab, and keep this page open: it then continues.";

export class LoginNeeded extends Error {}

/** Functions that get the address of each probe that has met a login. @type {Set<(probe: string) => void>} */
const watchers = new Set();

/** Whether an error comes from zyre, and not from a proxy. @param {Response} answer */
export const isFromGateway = ({ headers }) => headers.has("Zyre-Site");

/** Whether an answer may be that of a proxy without a valid login. @param {Response} answer */
export const seemsLogin = (answer) =>
  !isFromGateway(answer) &&
  (answer.redirected || answer.type === "opaqueredirect" || [401, 403, 407, 511].includes(answer.status));

/** A redirect is not followed, because one to another site would look like a cut. @param {string} probe */
const meetsLogin = (probe) =>
  fetch(probe, { redirect: "manual", cache: "no-store", signal: AbortSignal.timeout?.(TIMEOUT) }).then(
    seemsLogin,
    () => false,
  );

/**
 * Like `fetch`, but throws LoginNeeded in place of a login page. The room then shows the problem.
 * @param {string | URL} url
 * @param {RequestInit} [options]
 */
export async function fetchSignedIn(url, options) {
  const fetched = fetch(url, options);
  const mayHideRedirect = () => options?.redirect !== "manual" && !options?.signal?.aborted;
  if (!globalThis.document || !(await fetched.then(seemsLogin, mayHideRedirect))) return fetched;
  // If a plain request passes, the proxy refuses only this method or content, and no login would help.
  const probe = String(url).replace(/\/(files|calls)\/.*/, "/$1/-");
  if (!(await meetsLogin(probe))) return fetched;
  for (const watcher of watchers) watcher(probe);
  throw new LoginNeeded(SIGN_IN);
}

/**
 * Tells a room when its requests need a login, and when they pass again.
 * @param {() => string} socket returns the address of its WebSocket
 * @param {AbortSignal} ended
 * @param {(isNeeded: boolean) => void} onChange
 */
export function watchLogin(socket, ended, onChange) {
  let isWaiting = false;
  const watcher = async (/** @type {string} */ probe) => {
    if (isWaiting || !probe.startsWith(new URL(".", socket().replace(/^ws/, "http")).href)) return;
    isWaiting = true;
    do {
      onChange(true);
      await new Promise((resolve) => setTimeout(resolve, PAUSE));
    } while (!ended.aborted && (await meetsLogin(probe)));
    isWaiting = false;
    onChange(false);
  };
  watchers.add(watcher);
  ended.addEventListener("abort", () => watchers.delete(watcher));
}
