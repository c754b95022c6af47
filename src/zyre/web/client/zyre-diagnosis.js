// Finds out why a WebSocket or a request fails, and says so: see setup_check.py, and docs/reference/proxies.md.
import { addKeyOnClick } from "./zyre-alias.js";
import { isFromGateway, SIGN_IN, seemsLogin, watchLogin } from "./zyre-login.js";
import { codeOfClose, explain } from "./zyre-refusals.js";
import { format, needTexts, readsEnglish, t } from "./zyre-texts.js";

const TIMEOUT = 8000; // ms for the answer to a check
const IDLE_CUTS = 3; // connections in a row that end after the same silence, before a timeout is named
const SAME_SILENCE = 500; // ms by which these silences may differ
const LONGEST_SILENCE = 12_000; // ms; a gateway that runs is never silent for so long
const BLOCKED = "A Content-Security-Policy blocks the connection of this page. Add 'self' wss: ws: to its connect-src.";
const STYLE = `position: fixed; inset: auto 0 0; z-index: 2147483647; margin: 0; padding: 1em; overflow-wrap: anywhere;
  background: #fff1d9; color: #5c3200; font: 1rem/1.4 system-ui, sans-serif; text-align: start`;
const LINK_STYLE = "display: block; padding: .7em 0; color: inherit; font-weight: 600";

/** Returns the address of the WebSocket beside a page or script. @param {string | URL} site */
export function socketAddress(site) {
  const url = new URL("zyre.ws", site);
  if (globalThis.document) url.username = url.password = ""; // the browser remembers them, and `fetch` refuses them
  return url.href.replace(/^http/, "ws");
}

/** Whether this page may open a WebSocket: an encrypted one needs encryption. @param {string} url */
export const isAllowed = (url) =>
  !globalThis.document || location.protocol !== "https:" || /^(wss:|ws:\/\/(localhost|127\.0\.0\.1)[:/])/.test(url);

/** Whether a proxy says that the server behind it does not answer. @param {Response} answer */
export const isAway = ({ status }) => status >= 502 && status <= 504;

/**
 * Tells the gateway an observation, which it logs. The result is undefined if nothing answers.
 * @param {string} socket the address of the WebSocket
 * @param {"reach" | "socket" | "size" | "idle" | "address" | "policy"} kind
 * @param {Record<string, string>} [headers]
 */
async function check(socket, kind, headers) {
  const url = new URL(socket.replace(/^ws/, "http"));
  const query = new URLSearchParams({ check: kind, site: new URL(".", url).href });
  if (globalThis.document) query.set("origin", location.origin);
  try {
    const signal = AbortSignal.timeout?.(TIMEOUT);
    const answer = await fetch(`${url}?${query}`, { cache: "no-store", redirect: "manual", headers, signal });
    /** @type {{ problem?: string, probe?: string }} */
    const { problem, probe } = (await answer.json().catch(() => undefined)) ?? {};
    // See outer_proxies.py.
    if (probe && !headers && kind === "address") check(socket, kind, { "X-Forwarded-For": probe });
    return { answer, problem };
  } catch {
    return undefined;
  }
}

/** Returns sentences for an answer that a proxy has made itself. @param {Response} answer */
function describe({ status, url }) {
  if (status === 401 || status === 407) return "The proxy asks for a login or password.";
  if (status === 403) return "The proxy refuses this request (status 403). It must pass on GET, POST and PUT.";
  if (status === 413) {
    return "This is too large for the proxy (status 413). Raise its limit (nginx: client_max_body_size; Caddy: max_size).";
  }
  if (status >= 500 && url.includes("/@zyre/")) {
    return 'Vite gets no answer from "zyre web". Start "zyre web dist", or give its link to the plugin: zyre({ url }).';
  }
  if (status === 500) return 'The server has failed or stopped (status 500). See the terminal of "zyre web".';
  if (status >= 500) {
    return `The proxy gets no answer from the computer (status ${status}). Does "zyre web" run at the port that the proxy names? A large request may also exceed its size limit.`;
  }
  const path = new URL(url).pathname.replace(/\/(files|calls)\/.*/, "/$1/"); // without the token
  return `Another server than zyre answers at ${path} (status ${status}). The proxy or development server must pass this path on to "zyre web" (Vite: add the plugin zyre/vite).`;
}

/**
 * Whether a proxy has refused the piece of an upload for its size. If so, the terminal names the limit.
 * @param {Response} answer
 * @param {string} socket the address of the WebSocket
 */
export async function isTooLarge(answer, socket) {
  if (isFromGateway(answer) || ![413, 502].includes(answer.status)) return false;
  if (answer.status === 502) {
    // Caddy 2.6 answers as for a server that has stopped. But then the address would not be valid any more.
    const empty = await fetch(answer.url, { method: "PUT", signal: AbortSignal.timeout?.(TIMEOUT) }).catch(() => {});
    if (empty?.status !== 400) return false;
  }
  await check(socket, "size");
  return true;
}

/**
 * Returns sentences for people about a failed request, and never the error page of a proxy.
 * @param {Response} answer
 * @param {string} [socket] the address of the WebSocket, so that the terminal can name a limit
 */
export async function reasonOf(answer, socket) {
  if (isFromGateway(answer)) return answer.text();
  if (answer.status === 413 && socket) await check(socket, "size");
  return describe(answer);
}

/** Returns a link that leads to the login of the proxy, or nothing. @param {string} problem */
function linkToLogin(problem) {
  if (problem !== SIGN_IN) return [];
  const link = Object.assign(document.createElement("a"), {
    href: location.href,
    textContent: t("zyre-sign-in", {}, "Sign in"),
  });
  link.target = "_blank"; // this page holds the files that wait
  link.style.cssText = LINK_STYLE;
  return [link];
}

/** Returns a link to this page by the name that a problem advises, or nothing. @param {string} problem */
function linkByName(problem) {
  const name = / with ([a-z0-9-]+\.local) in place of the address\.$/.exec(problem)?.[1];
  if (!name || name === location.hostname) return [];
  const link = Object.assign(document.createElement("a"), {
    href: location.href,
    textContent: t("zyre-open-name", { name }, `Open ${name}`),
  });
  link.hostname = name;
  addKeyOnClick(link);
  link.style.cssText = LINK_STYLE;
  return [link];
}

/** @param {HTMLElement} notice @param {string} problem */
function fill(notice, problem) {
  const text = explain(problem);
  // Advice on the setup of a server stays English, like the manual.
  const isForHost = text === problem && format.language !== "en";
  Object.assign(notice, { lang: format.language, dir: "auto" });
  notice.replaceChildren(
    isForHost ? t("zyre-for-host", { problem }) : text,
    ...linkByName(problem),
    ...linkToLogin(problem),
  );
}

/** Returns a function that shows a problem at the lower edge of the page. An empty text removes it.
 * @param {string} socket the address of the WebSocket */
function banner(socket) {
  /** @type {HTMLElement | undefined} */
  let notice;
  return (/** @type {string} */ problem) => {
    notice?.remove();
    if (!problem || !globalThis.document) return;
    console.error(`zyre: ${problem}`);
    notice = Object.assign(document.createElement("p"), { id: "zyre-problem" });
    fill(notice, problem);
    if (!readsEnglish()) needTexts(socket.replace(/^ws/, "http")).then(fill.bind(null, notice, problem));
    notice.setAttribute("role", "alert");
    notice.style.cssText = STYLE;
    (document.body ?? document.documentElement).append(notice);
  };
}

/** Watches the WebSockets of one room. */
export class Diagnosis {
  /** performance.now() at the last frame. The connection sets it. */
  heardAt = 0;
  /** Why the page cannot connect, or an empty text. */
  problem = "";
  #home;
  /** The address of the last WebSocket that has opened. */
  #present;
  #show;
  #ended;
  #opened = 0;
  #hasToldAddress = false;
  #isChecking = false;
  #isBlocked = false;
  /** Checks in a row that the gateway has answered since a WebSocket was open. */
  #reached = 0;
  /** @type {number[]} */
  #silences = [];

  /**
   * @param {string} home the address of the page's own gateway
   * @param {AbortSignal} ended
   * @param {(problem: string) => void} [show]
   */
  constructor(home, ended, show = banner(home)) {
    this.#home = this.#present = home;
    this.#show = show;
    this.#ended = ended;
    ended.addEventListener("abort", () => this.#set(""));
    if (!isAllowed(home)) {
      this.#set(`A page with https cannot connect to ${home}. Put "zyre web" behind the proxy of this page.`);
      throw new Error(this.problem);
    }
    watchLogin(() => this.#present, ended, this.#onLogin.bind(this));
    globalThis.document?.addEventListener("securitypolicyviolation", this.#onViolation.bind(this), { signal: ended });
  }

  /** @param {SecurityPolicyViolationEvent} event */
  async #onViolation({ blockedURI, disposition }) {
    if (disposition !== "enforce" || !blockedURI || !this.#home.startsWith(blockedURI)) return;
    this.#isBlocked = true;
    this.#set((await check(this.#home, "policy"))?.problem ?? BLOCKED);
  }

  /** @param {WebSocket} socket a new one @param {string} url its address */
  watch(socket, url) {
    const before = this.#opened;
    let hasSpoken = false;
    const onFirstFrame = () => {
      hasSpoken = true;
      this.#onOpen(url);
    };
    socket.addEventListener?.("message", onFirstFrame, { once: true });
    socket.addEventListener?.("close", ({ code, reason }) => {
      if (url !== this.#home || this.#ended.aborted || codeOfClose(reason) === "room-full") return;
      if (hasSpoken) this.#onCut(code === 1006 ? performance.now() - this.heardAt : 0);
      else if (code !== 1006)
        this.#set(""); // the gateway has given a reason itself
      else if (before === this.#opened) this.#onFailure();
    });
  }

  /** Lets the gateway check the address of its proxy. @param {{ proxied: boolean }} welcome */
  onWelcome({ proxied }) {
    if (proxied && !this.#hasToldAddress && globalThis.document) check(this.#present, "address");
    this.#hasToldAddress = true;
  }

  /** If a refusal says that the room is full, tells people to wait, and returns true. @param {string} reason */
  waitsForPlace(reason) {
    const sentence = !this.#ended.aborted && codeOfClose(reason) === "room-full" && reason.split(".")[0];
    if (sentence) this.#set(`${sentence}. Keep this page open: it joins when a place is free.`);
    return Boolean(sentence);
  }

  /** @param {boolean} isNeeded */
  #onLogin(isNeeded) {
    if (isNeeded || this.problem === SIGN_IN) this.#set(isNeeded ? SIGN_IN : "");
  }

  /** @param {string} url */
  #onOpen(url) {
    this.#present = url;
    this.#opened++;
    this.#reached = 0;
    this.#set("");
  }

  async #onFailure() {
    if (this.#isChecking || this.#isBlocked) return;
    const before = this.#opened;
    this.#isChecking = true;
    // A gateway that has just started answers a check, too. So the WebSocket is blamed only after further failures.
    const result = await check(this.#home, this.#reached > (before ? 1 : 0) ? "socket" : "reach");
    this.#isChecking = false;
    if (before !== this.#opened || this.#isBlocked) return;
    this.#reached = result?.problem === undefined ? 0 : this.#reached + 1;
    this.#silences = [];
    if (!result) return this.#set("");
    const { answer, problem } = result;
    if (globalThis.document && seemsLogin(answer)) return this.#set(SIGN_IN);
    const isInterruption = before > 0 && answer.status >= 500; // the page gets "offline", as without a proxy
    this.#set(problem ?? (isInterruption || isFromGateway(answer) ? "" : describe(answer)));
  }

  /** @param {number} silence ms between the last frame and the loss of the connection */
  async #onCut(silence) {
    const isPlausible = silence > SAME_SILENCE && silence < LONGEST_SILENCE;
    const equal = this.#silences.filter((other) => Math.abs(other - silence) < SAME_SILENCE);
    this.#silences = isPlausible ? [...equal, silence] : [];
    if (this.#silences.length < IDLE_CUTS) return;
    this.#silences = [];
    const problem = (await check(this.#home, "idle"))?.problem;
    if (problem) console.warn(`zyre: ${problem}`); // the page works, so nothing covers it
  }

  /** @param {string} problem */
  #set(problem) {
    if (problem === this.problem || (problem && this.#ended.aborted)) return;
    this.problem = problem;
    this.#show(problem);
  }
}
