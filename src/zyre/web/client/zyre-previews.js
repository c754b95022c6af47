// Asks for the small pictures of preview_call.py. No interface for other pages.
import { explain } from "./zyre-refusals.js";
import { t } from "./zyre-texts.js";

/** @typedef {import("./zyre.js").Room} Room */
/**
 * A file of a ready page. `changed` is the time at which it was last written or renamed, and `isGone` marks a removed
 * file that keeps its place while people touch the page.
 * @typedef {import("./zyre.js").SharedFile & {changed: number, isGone?: boolean}} Photo
 */

/** @param {Room} room */
export const photosOf = (room) => /** @type {readonly Photo[]} */ (room.files.data);

/** @param {Room} room @param {Photo} photo */
export const previewOf = (room, { name, changed, size }, large = false) =>
  room.address("preview", { name, large, version: `${changed}-${size}` });

/**
 * Returns the sentence that says why a picture has not loaded, which an image element does not tell.
 * @param {Room} room
 * @param {string} name
 * @returns {Promise<string>}
 */
export const whyUnseen = (room, name) =>
  room.call("preview", { name }).then(() => t("zyre-not-shown", { name }, `${name} cannot be shown here.`), explain);
