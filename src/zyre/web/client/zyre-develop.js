// Loads this page again when it was saved, and sends its errors to the terminal: see development.py.
// This is no module, because it must run before the scripts of the page.
(() => {
  const MOST_ERRORS = 20;
  const PLACE = /(https?:\/\/\S+?):(\d+):\d+/g;
  const OURS = /\/(zyre(-develop|-[\da-f]{12}-[\w-]+)?|page|files)\.js$/;

  const script = /** @type {HTMLScriptElement} */ (document.currentScript);
  const { version, page } = script.dataset;
  const site = new URL(new URL(".", script.src).pathname, location.origin);
  const loadedAt = new URL(location.href);
  /** @type {string[]} */
  const unsent = [];
  const reported = new Set();
  /** @type {WebSocket | undefined} */
  let admitted;
  /** @type {WebSocket} */
  let socket;
  let pause = 200;
  let refusals = 0;
  /** @type {(() => Promise<unknown>)[]} */
  const starting = [];
  /** @type {Event[]} */
  const held = [];

  /** Returns the next text that may be the key. A router can have removed it from the address: see zyre-link.js. */
  function nextKey() {
    const keys = [loadedAt.hash.slice(1)];
    const place = `zyre-key ${site.pathname}`;
    try {
      keys[0] = localStorage[`zyre-hidden ${loadedAt.hash}`]?.slice(1) ?? keys[0]; // see zyre-alias.js
      keys.push(...[sessionStorage[place], sessionStorage["zyre-opened"], localStorage[place]].filter(Boolean));
    } catch {}
    return keys[refusals % keys.length];
  }

  function flush() {
    if (admitted?.readyState !== WebSocket.OPEN) return;
    for (const frame of unsent.splice(0)) admitted.send(frame);
  }

  function connect() {
    const own = new WebSocket(`${site.href.replace("http", "ws")}zyre.develop`);
    socket = own;
    own.onopen = () => own.send(JSON.stringify({ key: nextKey(), page, version }));
    own.onmessage = ({ data }) => {
      pause = 200;
      admitted = own;
      flush();
      if (data && data !== version) location.reload();
    };
    own.onclose = ({ code }) => {
      if (code === 1008) refusals++;
      pause = Math.min(5000, 2 * pause);
      setTimeout(() => own === socket && connect(), pause);
    };
  }

  /** Returns the path of a file of the site's author, or an empty text. @param {string} [url] */
  function fileOf(url) {
    if (!url?.startsWith(site.href)) return "";
    const { pathname } = new URL(url);
    if (pathname === loadedAt.pathname) return page ?? "";
    return OURS.test(pathname) ? "" : pathname.slice(site.pathname.length - 1);
  }

  /** @param {string} message */
  function report(message, file = "", line = 0) {
    const frame = JSON.stringify({ file, line, message: message.slice(0, 500) });
    if (reported.has(frame) || reported.size >= MOST_ERRORS) return;
    reported.add(frame);
    unsent.push(frame);
    flush();
  }

  /** @param {unknown} error */
  function describe(error) {
    if (error instanceof Error) return `${error}`;
    try {
      return `Uncaught ${JSON.stringify(error)}`;
    } catch {
      return `Uncaught ${typeof error}`; // it refers to itself
    }
  }

  /**
   * Reports an error with its innermost call in a file of the site, not in zyre.js.
   * @param {any} error
   * @param {ErrorEvent} [event]
   */
  function reportThrown(error, event) {
    const places = [
      ...[...`${error?.stack}`.matchAll(PLACE)].map((found) => found.slice(1)),
      [error?.sourceURL, error?.line], // WebKit and Firefox have no stack for a syntax error
      [error?.fileName, error?.lineNumber],
      [event?.filename, event?.lineno],
    ];
    const [url, line] = places.find(([url]) => fileOf(url)) ?? [];
    report(event && !error ? event.message : describe(error), fileOf(url), Number(line ?? 0));
  }

  /**
   * Reports a script that was not loaded. Its event does not tell which module is missing, and Safari tells no status.
   * @param {string} source
   */
  async function reportScript(source) {
    for (const { name, initiatorType } of /** @type {PerformanceResourceTiming[]} */ (
      performance.getEntriesByType("resource")
    )) {
      if (!name.startsWith(site.href) || !(initiatorType === "script" || name.endsWith("js"))) continue;
      const answer = await fetch(name, { method: "HEAD" }).catch(() => undefined);
      if (answer?.status === 404) return report(`${name.slice(site.href.length)} does not exist`);
    }
    report(
      `${source && !source.includes("?zyre-module") ? source : "A script"} cannot be loaded, or a module that it imports`,
    );
  }

  /** @param {ErrorEvent} event */
  function onError(event) {
    const { target } = event;
    if (!(target instanceof Element)) return reportThrown(event.error, event);
    const source = target.getAttribute("src") ?? target.getAttribute("href") ?? "";
    // The list of requests is filled later.
    if (target.tagName === "SCRIPT") setTimeout(reportScript, 300, source);
    else if (source) report(`${source} cannot be loaded`);
  }

  /**
   * Gives WebKit the event "error" for a module that fails: see module_scripts.py. Such a module starts at the end of
   * this task, so later modules and the events of loading, for which it may listen, wait for the next one.
   * @param {() => Promise<unknown>} start
   */
  function zyreWatch(start) {
    starting.push(start);
    if (starting.length === 1) startNext();
  }

  function startNext() {
    starting[0]().catch((error) => reportError(error));
    setTimeout(() => {
      starting.shift();
      if (starting.length) return startNext();
      for (const { type, bubbles } of held.splice(0)) {
        (type === "load" ? window : document).dispatchEvent(new Event(type, { bubbles }));
      }
    });
  }

  /** @param {Event} event */
  function hold(event) {
    if (!starting.length) return;
    event.stopImmediatePropagation();
    held.push(event);
  }

  Object.assign(window, { zyreWatch, zyreReport: reportThrown });
  for (const type of ["DOMContentLoaded", "load"]) addEventListener(type, hold, true);
  addEventListener("unhandledrejection", ({ reason }) => reportThrown(reason));
  addEventListener("error", onError, true);
  document.addEventListener("visibilitychange", () => {
    if (document.hidden) return;
    socket.close(); // after a sleep, the connection may be dead
    connect();
  });
  connect();
})();
