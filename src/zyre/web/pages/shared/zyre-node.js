// The module for Node.js, which has a WebSocket of its own only since version 22.
import { join as joinWith } from "./zyre.js";

export { explain, RoomError, siteUrl } from "./zyre.js";

export const join = async (groups, options) =>
  joinWith(groups, { WebSocket: globalThis.WebSocket ?? (await import("ws")).WebSocket, ...options });
