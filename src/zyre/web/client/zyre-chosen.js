// Remembers the names of chosen files until they are sent. iPhones close a page without "beforeunload", so only the
// next visit can tell that files are missing. No interface for other pages.
import { attempt, random } from "./zyre-connection.js";
import { lastingTitle } from "./zyre-labels.js";
import { localItems } from "./zyre-storage.js";
import { t } from "./zyre-texts.js";

const MOST_NAMES = 3;

export class ChosenFiles {
  #prefix = `zyre-chosen ${location.pathname} ${lastingTitle()} `;
  /** @type {Map<File, string>} the keys of the files that this page sends */
  #own = new Map();

  /** @param {() => void} onChange is called when another tab has sent a file */
  constructor(onChange) {
    addEventListener("storage", ({ key, newValue }) => key?.startsWith(this.#prefix) && !newValue && onChange());
  }

  #others() {
    const own = new Set(this.#own.values());
    return localItems(this.#prefix).filter(([key]) => !own.has(key));
  }

  /** @param {File[]} files */
  add(files) {
    const others = this.#others();
    for (const file of files) {
      const start = `${this.#prefix}${file.size} `;
      const earlier = others.findIndex(([key, name]) => key.startsWith(start) && name === file.name);
      const key = earlier < 0 ? start + random(8) : others.splice(earlier, 1)[0][0];
      this.#own.set(file, key);
      attempt(() => localStorage.setItem(key, file.name));
    }
  }

  /** Forgets a file that was sent, or whose failure was shown. @param {File} file */
  remove(file) {
    attempt(() => localStorage.removeItem(this.#own.get(file) ?? ""));
    this.#own.delete(file);
  }

  /** Returns sentences about the files that earlier pages have not sent, or an empty text. */
  missing() {
    const names = this.#others().map(([, name]) => name);
    if (!names.length) return "";
    const first = names.sort().slice(0, MOST_NAMES).join(", ");
    const more = names.length - MOST_NAMES;
    const list = more > 0 ? t("zyre-and-more", { first, more }, `${first} and ${more} more`) : first;
    const english = `Not sent yet: ${list}. Choose ${names.length > 1 ? "them" : "it"} again, unless another tab is still sending.`;
    return t("zyre-files-missing", { list, count: names.length }, english);
  }

  forgetMissing() {
    for (const [key] of this.#others()) localStorage.removeItem(key);
  }
}
