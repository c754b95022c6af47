// Lets a phone take a photo, or add some of its gallery.
import { find, t } from "./page.js";
import { sendFiles } from "./zyre-sending.js";

const PICTURE = /\.(jpe?g|png|gif|webp|avif|hei[cf]|tiff?|bmp)$/i;

/** @param {import("./zyre.js").Room} room @param {(name: string) => void} onArrived */
export function offerAdding(room, onArrived) {
  /** @type {Set<string>} the new files of the present choice */
  const added = new Set();

  /** @type {import("./zyre-sending.js").Send} */
  const send = async (file, progress) => {
    if (!PICTURE.test(file.name)) throw Object.assign(new Error(t("only-photos")), { code: "only-photos" });
    const before = room.files.data;
    const name = await room.files.add(file, { progress }); // with the present time, so that all screens show it
    if (!before.some((one) => one.name === name)) added.add(name);
    onArrived(name);
  };

  sendFiles([find("#gallery input"), find("#take input")], find("#state"), send, (arrived) => {
    const repeated = arrived - added.size;
    const parts = [added.size && t("added", { count: added.size }), repeated && t("repeated", { count: repeated })];
    added.clear();
    return parts.filter(Boolean).join(t("comma"));
  });
}
