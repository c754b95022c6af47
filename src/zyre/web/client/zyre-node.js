// The module for Node.js, which has a WebSocket of its own only since version 22.
import { JOIN_OPTIONS, knownOptions } from "./zyre-arguments.js";
import { join as joinWith } from "./zyre.js";

export { explain, RoomError, siteUrl } from "./zyre.js";

export const join = async (groups, options) =>
  joinWith(groups, { WebSocket: globalThis.WebSocket ?? (await import("ws")).WebSocket, ...knownOptions("join", options, JOIN_OPTIONS) });
