// Saves pictures as files of their own: through the share sheet, which only encrypted pages have, or as downloads.
import { isFilm } from "./film.js";
import { explain, find, make, t } from "./page.js";
import { isApple, shortName } from "./viewer.js";
import { sleep, stage, write } from "./zyre-kit.js";
import { fetchSignedIn } from "./zyre-login.js";
import { isWebKit } from "./zyre-safari.js";

/** @typedef {import("./zyre-previews.js").Photo} Photo */

/** Bytes that a phone holds in memory at a time. The browser downloads a larger file by itself. */
const MOST_BYTES = 200e6;
/** The content of one share sheet. Chromium refuses more. */
const SHEET = isWebKit() ? { files: 100, bytes: MOST_BYTES } : { files: 10, bytes: 50e6 };
/** Seconds between two downloads. Chromium drops all but ten in a second, and WebKit one that has not begun yet. */
const PAUSE = isWebKit() ? 0.5 : 0.2;
/** Seconds in which the computer begins to send a file that the browser downloads by itself. */
const LARGE_PAUSE = 3;
/** Milliseconds for which a download stays in memory, because the browser may ask a question first. */
const KEPT = 60_000;

const sheetHint = () => (isApple ? t("sheet-apple") : t("sheet"));
const downloadHint = () => (isApple ? t("downloads-apple") : t("downloads"));

/** Returns the first photos that fit into one share sheet, but at least one. @param {Photo[]} photos */
function nextSheet(photos) {
  let bytes = 0;
  return photos.slice(0, SHEET.files).filter(({ size }, index) => {
    bytes += size;
    return index === 0 || bytes <= SHEET.bytes;
  });
}

/** A picture in its full size, which iPhones save from the menu of a long touch. @param {Photo} photo */
function originalOf({ name, url }) {
  const picture = isFilm(name) ? [] : [make("img", { loading: "lazy", alt: name, src: url })];
  return make("li", {}, ...picture, make("a", { dir: "auto", href: url, download: shortName(name) }, name));
}

/** One run of the dialog. Closing it stops the run. */
class Saving {
  /** @type {HTMLDialogElement} */
  #dialog = find("#saving");
  #stop = new AbortController();
  #usesSheet = "share" in navigator && "canShare" in navigator && !stage.matches;
  #fetched = 0;
  #shared = 0;
  #downloaded = 0;
  #photos;

  /** @param {Photo[]} photos */
  constructor(photos) {
    this.#photos = photos;
    this.#dialog.onclose = () => this.#stop.abort();
    find("#save-close").onclick = () => this.#dialog.close();
    write(find("#save-close"), t("stop"));
    for (const part of ["#save-hint", "#unsaved", "#originals"]) find(part).replaceChildren();
  }

  async run() {
    this.#dialog.showModal();
    const waiting = [...this.#photos];
    while (waiting.length && !this.#stop.signal.aborted) {
      await this.#saveSome(waiting.splice(0, this.#usesSheet ? nextSheet(waiting).length : 1));
    }
    if (this.#stop.signal.aborted) return;
    const failed = this.#photos.length - this.#shared - this.#downloaded;
    const parts = [
      this.#shared && t("passed-on", { count: this.#shared }),
      this.#downloaded && t("downloaded", { count: this.#downloaded }),
      failed && t("not-saved", { count: failed }),
    ];
    write(find("#saved"), parts.filter(Boolean).join(t("comma")));
    write(find("#save-hint"), this.#downloaded ? downloadHint() : "");
    write(find("#save-close"), t("done"));
  }

  /** @param {Photo[]} photos */
  async #saveSome(photos) {
    /** @type {Map<Photo, File>} */
    const files = new Map();
    for (const photo of photos) {
      const file = await this.#fetch(photo);
      if (this.#stop.signal.aborted) return;
      if (file && photo.size > MOST_BYTES) await this.#download(photo, photo.url, LARGE_PAUSE);
      else if (file) files.set(photo, file);
    }
    if (this.#usesSheet && files.size && (await this.#share([...files.values()]))) return;
    for (const [photo, file] of files) {
      const address = URL.createObjectURL(file);
      setTimeout(() => URL.revokeObjectURL(address), KEPT);
      await this.#download(photo, address, PAUSE);
    }
  }

  /** Returns a file, which is empty if it is too large for the memory. Shows a failure. @param {Photo} photo */
  async #fetch({ name, url, size, time }) {
    const { signal } = this.#stop;
    write(find("#saved"), t("saving", { number: ++this.#fetched, all: this.#photos.length }));
    let problem = t("no-answer");
    try {
      const answer = await fetchSignedIn(url, { signal, method: size > MOST_BYTES ? "HEAD" : "GET" });
      const content = await answer.blob();
      if (answer.ok) return new File([content], shortName(name), { type: content.type, lastModified: 1000 * time });
      if (content.type.startsWith("text/plain")) problem = explain((await content.text()).trim()) || t("not-sent");
    } catch {
      if (signal.aborted) return undefined;
    }
    find("#unsaved").append(make("bdi", {}, name), `: ${problem}\n`);
    return undefined;
  }

  /** Returns whether the share sheet has taken the files. @param {File[]} files */
  async #share(files) {
    if (!navigator.canShare({ files })) return false;
    write(find("#save-hint"), sheetHint());
    // A sheet opens only just after a tap. If the files took longer, or people have closed it, a button asks again.
    for (let isTapped = false; this.#usesSheet; isTapped = true) {
      const failure = await navigator.share({ files }).then(
        () => "",
        (error) => error.name,
      );
      if (!failure) {
        this.#shared += files.length;
        return true;
      }
      if (this.#stop.signal.aborted || (isTapped && failure !== "AbortError")) break;
      this.#usesSheet = await this.#offerSheet(files.length);
    }
    return false;
  }

  /** Returns whether people want the share sheet. @param {number} count @returns {Promise<boolean>} */
  async #offerSheet(count) {
    const buttons = [find("#share"), find("#download")];
    write(find("#saved"), t("ready", { number: this.#fetched, all: this.#photos.length }));
    write(buttons[0], t("save-count", { count }));
    for (const button of buttons) button.hidden = false;
    buttons[0].focus();
    const tapped = await new Promise((resolve) => {
      for (const button of buttons) button.onclick = () => resolve(button);
      this.#stop.signal.onabort = resolve;
    });
    for (const button of buttons) button.hidden = true;
    return tapped === buttons[0];
  }

  /** @param {Photo} photo @param {string} href @param {number} pause in seconds */
  async #download(photo, href, pause) {
    if (this.#stop.signal.aborted) return;
    write(find("#save-hint"), downloadHint());
    if (isApple) find("#originals").append(originalOf(photo));
    make("a", { href, download: shortName(photo.name) }).click();
    this.#downloaded++;
    await sleep(pause);
  }
}

/** @param {Photo[]} photos */
export const save = (photos) => new Saving(photos).run();
