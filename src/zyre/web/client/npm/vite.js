// The plugin for Vite: see docs/reference/bundlers.md. web/files/app_pages.py reads the mark that it puts into a build.
import { knownOptions } from "../zyre-arguments.js";
import { saveOpenedKey } from "../zyre-link.js";

/** The parts of Vite's resolved configuration that the plugin reads.
 * @typedef {object} Config
 * @property {string} root
 * @property {string} base
 * @property {"build" | "serve"} command
 * @property {{host?: string | boolean, allowedHosts?: string[] | true}} server
 * @property {{info(text: string): void, warn(text: string): void}} logger */
/** @typedef {{headers: Record<string, string | undefined>}} Request */
/** @typedef {{printUrls(): void, resolvedUrls: {local: string[], network: string[]} | null}} Server */
/** @typedef {{on(type: string, listener: (...values: any[]) => void): void, removeAllListeners(type: string): void}} Emitter */

/** The development server forwards all requests below this path to `zyre web`. */
const PREFIX = "/@zyre/";
/** Milliseconds for which a page waits for the check of `zyre web`. */
const CHECK_TIMEOUT = 2000;

/** Whether a request comes from a page of the development server. Vite does not check the WebSockets that it forwards,
 * and the name of a foreign site can point to this computer.
 * @param {Request} request
 * @param {Config} config */
function isFromOwnPage({ headers }, { server: { allowedHosts = [] } }) {
  const host = headers.host ?? headers[":authority"] ?? "";
  if (headers.origin?.split("://")[1] !== host) return false;
  const name = host.replace(/:\d+$/, "");
  if (allowedHosts === true || /^([\d.]+|\[.*\])$/.test(name)) return true;
  return [".localhost", ...allowedHosts].some((one) => one === name || (one[0] === "." && `.${name}`.endsWith(one)));
}

/** @param {URL} site */
const noAnswer = (site) =>
  `no answer from ${site}. Start "zyre web dist", or give its link to the plugin: zyre({ url }).`;

/** Replaces Vite's handlers, which print a stack for each page that is left, and for each attempt to connect.
 * @param {Emitter} proxy
 * @param {(cause: string) => void} warn called once for each interruption */
function reportBriefly(proxy, warn) {
  let hasWarned = false;
  proxy.removeAllListeners("error");
  proxy.removeAllListeners("proxyReqWs");
  proxy.on("proxyReqWs", (_outgoing, _request, socket) => socket.on("error", () => socket.destroy()));
  proxy.on("open", () => {
    hasWarned = false;
  });
  proxy.on("error", ({ code, message }, _request, answer) => {
    if (answer.writeHead && !answer.headersSent) answer.writeHead(502).end();
    else answer.destroy();
    if (hasWarned || ["ECONNRESET", "ECONNABORTED", "EPIPE"].includes(code)) return;
    hasWarned = true;
    warn(code ?? message);
  });
}

/** Returns advice if `zyre web` does not answer, or serves other groups. The request also lets it read a new build.
 * @param {URL} site
 * @param {string} groups */
async function checkSite(site, groups) {
  try {
    const page = await (await fetch(site, { signal: AbortSignal.timeout(CHECK_TIMEOUT) })).text();
    const served = /<meta name="zyre" content="([^"]*)"/.exec(page)?.[1] ?? groups;
    return served === groups ? "" : `${site} serves the groups ${served}, not ${groups}. Build the app again.`;
  } catch {
    return noAnswer(site);
  }
}

/** Explains a page that would stay blank. The source of this function runs in the built page. */
function explainMissingScript() {
  const explain = (/** @type {Event} */ { target }) => {
    if (!(target instanceof HTMLScriptElement) || target.type !== "module" || document.body.textContent.trim()) return;
    const remedy = 'Below a path, build with base: "./", and give "zyre web" the address of a proxy: --public-url.';
    document.body.append(`The script of this app cannot be loaded. Load the page again. ${remedy}`);
  };
  addEventListener("error", explain, true);
}

/** Returns the groups as the content of the mark.
 * @param {string | readonly string[] | undefined} groups
 * @param {string} root */
function encodeGroups(groups, root) {
  const names = [groups ?? root.replace(/.*\//, "").toUpperCase()].flat();
  if (names.includes("*")) throw new Error(`zyre: only the host can open all groups: zyre web dist --group '*'`);
  return names.map((name) => encodeURIComponent(name).replaceAll("'", "%27")).join(",");
}

/** @param {import("./vite.js").Options} [options] */
export default function zyre(options) {
  const known = knownOptions("zyre", options, ["groups", "url", "hashRouter"]);
  const { groups, url = "http://127.0.0.1:8080/", hashRouter = false } = known;
  if (!/^https?:\/\//.test(url)) throw new Error(`zyre: url is the link that "zyre web" prints, not "${url}"`);
  const site = new URL("./", url);
  /** @type {Config} */
  let config;

  const forwarding = {
    target: site.origin,
    ws: true,
    changeOrigin: true, // despite its name, this changes the header Host
    // The checks of zyre-diagnosis.js also name the origin in their query.
    rewrite: (/** @type {string} */ path) =>
      site.pathname + path.slice(PREFIX.length).replace(/^(zyre\.ws\?.*)&origin=[^&]*/, "$1"),
    /** Vite adds its handlers after this call.
     * @param {Emitter} proxy */
    configure(proxy) {
      queueMicrotask(() => reportBriefly(proxy, (cause) => config.logger.warn(`zyre: ${cause}: ${noAnswer(site)}`)));
    },
    /** Any other page keeps its Origin, so `zyre web` refuses it.
     * @param {Request} request */
    bypass(request) {
      if (isFromOwnPage(request, config)) request.headers.origin = site.origin;
      if (config.server.host) request.headers["zyre-development"] = "1"; // invitations then lead to this server
    },
  };

  return {
    name: "zyre",
    config: () => ({ server: { proxy: { [PREFIX]: forwarding } } }),

    /** @param {Config} resolved */
    configResolved(resolved) {
      config = resolved;
    },

    /** @param {Server} server */
    configureServer(server) {
      const { printUrls } = server;
      server.printUrls = () => {
        printUrls();
        const { hash } = new URL(url);
        const { local = [], network = [] } = server.resolvedUrls ?? {};
        const links = [...local, ...network].map((address) => address + hash);
        const lines = hash ? links : ['add the part from "#" of the link that "zyre web" prints'];
        for (const line of lines) config.logger.info(`  ➜  zyre:    ${line}`);
      };
    },

    async transformIndexHtml() {
      const content = encodeGroups(groups, config.root);
      const script = (/** @type {string} */ children) => ({ tag: "script", children, injectTo: "head" });
      const saveKey = script(`(${saveOpenedKey})(${Boolean(hashRouter)})`);
      const meta = (/** @type {Record<string, string>} */ attrs) => ({ tag: "meta", attrs, injectTo: "head" });
      if (config.command === "build") {
        return [
          meta({ name: "zyre", content, "data-base": config.base }),
          saveKey,
          script(`(${explainMissingScript})()`),
        ];
      }
      const advice = await checkSite(site, content);
      if (advice) config.logger.warn(`zyre: ${advice}`);
      return [meta({ name: "zyre-site", content: PREFIX }), saveKey];
    },
  };
}
