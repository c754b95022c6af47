// Sends the pictures of this phone, and says what has become of them.
import { find, format, t } from "./page.js";
import { fingerprintOf, noteSent, sentAs } from "./sent-before.js";
import { attempt } from "./zyre-connection.js";
import { write } from "./zyre-kit.js";
import { sendFiles } from "./zyre-sending.js";

/** Milliseconds in which the last upload reaches the list of files. */
const LISTED = 300;
/** Seconds by which a file's time may differ after it was stored. Memory cards round it. */
const ROUNDING = 2;
/** The start of a stored summary without failures. */
const SUCCESS = "\u2713 ";

/**
 * Returns "17 sent, 1 was already there, 1 failed".
 * @param {number} sent @param {number} repeated @param {number} failed
 */
function summaryOf(sent, repeated, failed) {
  const parts = [
    sent && t("sent", { count: sent }),
    repeated && t("repeated", { count: repeated }),
    failed && t("failed", { count: failed }),
  ];
  return parts.filter(Boolean).join(t("comma"));
}

/**
 * @param {import("./zyre.js").Room & {page?: {name: string}}} room
 * @param {(names: string[]) => void} onAdded is called after a choice with new files
 */
export function offerAdding(room, onAdded) {
  // A summary in another language is not shown again. The key of the stored English one names no language.
  const stored = () => `zyre-photos-summary ${room.key}${format.language === "en" ? "" : ` ${format.language}`}`;
  /** @type {Set<string>} the new files of the present choice */
  const added = new Set();

  /** @param {string} summary */
  const say = (summary, isSuccess = false) => {
    write(find("#sent"), summary);
    if (isSuccess) find("#sent").dataset.icon = "check";
    else find("#sent").removeAttribute("data-icon");
    attempt(() => sessionStorage.setItem(stored(), (isSuccess ? SUCCESS : "") + summary));
  };

  /** @type {import("./zyre-sending.js").Send} */
  const send = async (file, progress) => {
    say("");
    const fingerprint = await fingerprintOf(file);
    const before = (await room.files.loaded).data;
    const earlier = sentAs(fingerprint);
    const copy = before.find(({ name, size }) => name === earlier?.name && size === file.size);
    if (copy && earlier && Math.abs(copy.time - earlier.time) <= ROUNDING) return;
    const name = await room.files.add(file, { progress, keepsTime: true });
    const equal = before.find((one) => one.name === name); // the computer answers a duplicate with its first name
    if (added.has(name)) return;
    noteSent(fingerprint, { name, time: equal?.time ?? file.lastModified / 1000 });
    if (equal) return;
    added.add(name);
    room.shout({ file: name }); // for programs in the group
  };

  sendFiles(find("#add input"), find("#state"), send, (arrived, failed) => {
    say(summaryOf(added.size, arrived - added.size, failed), !failed);
    if (added.size) setTimeout(onAdded, LISTED, [...added]);
    added.clear();
    return "";
  });
  const earlier = attempt(() => sessionStorage.getItem(stored()));
  if (earlier) say(earlier.replace(SUCCESS, ""), earlier.startsWith(SUCCESS));
}
