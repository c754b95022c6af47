// Loads this page again when it was saved, and sends its errors to the terminal: see development.py.
(() => {
  const { version } = document.currentScript.dataset, page = location.pathname, key = location.hash.slice(1);
  const unsent = [], reported = new Set();
  let socket, pause = 200;

  const flush = () => socket.readyState === WebSocket.OPEN && unsent.splice(0).forEach((frame) => socket.send(frame));
  const connect = () => {
    socket = new WebSocket(`${location.origin.replace("http", "ws")}/zyre.develop`);
    socket.onopen = () => (socket.send(JSON.stringify({ key, page, version })), flush());
    socket.onmessage = ({ data }) => ((pause = 200), data && data !== version && location.reload());
    socket.onclose = ({ target }) => setTimeout(() => target === socket && connect(), (pause = Math.min(5000, 2 * pause)));
  };
  connect();
  // After a sleep, the connection may be dead.
  document.addEventListener("visibilitychange", () => document.hidden || (socket.close(), connect()));

  // The place of an error is the innermost call in a file of the site, not in zyre.js.
  const PLACE = /(https?:\/\/[^\s)]+?):(\d+):\d+/g, OURS = /\/(zyre(-\w+)?|page|files)\.js$/;
  const report = (message, stack, ...last) => {
    const places = [...`${stack ?? ""}`.matchAll(PLACE)].map((found) => found.slice(1)).concat([last]);
    const [url, line] = places.find(([url]) => url?.startsWith(`${location.origin}/`) && !OURS.test(new URL(url).pathname)) ?? [];
    const frame = JSON.stringify({ file: url ? new URL(url).pathname : "", line: Number(line ?? 0), message: message.slice(0, 500) });
    if (reported.has(frame) || reported.size >= 20) return;
    reported.add(frame);
    unsent.push(frame);
    flush();
  };
  const reportScript = (source) => { // the event does not tell which module is missing
    const isMissing = ({ name, responseStatus }) => responseStatus === 404 && name.endsWith("js");
    const missing = performance.getEntriesByType("resource").find(isMissing);
    if (missing) report(`${new URL(missing.name).pathname.slice(1)} does not exist`);
    else report(`${source ?? "A script"} cannot be loaded, or a module that it imports`);
  };
  const describe = (error) => (error instanceof Error ? `${error}` : `Uncaught ${JSON.stringify(error)}`);

  addEventListener("unhandledrejection", ({ reason }) => report(describe(reason), reason?.stack));
  addEventListener("error", ({ target, error, message, filename, lineno }) => {
    if (target === window) return report(error ? describe(error) : message, error?.stack, filename, lineno);
    const source = target.getAttribute?.("src") ?? target.getAttribute?.("href");
    if (target.tagName === "SCRIPT") setTimeout(reportScript, 300, source); // the list of requests is filled later
    else if (source) report(`${source} cannot be loaded`);
  }, true);
})();
