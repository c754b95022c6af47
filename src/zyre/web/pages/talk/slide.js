// Shows one slide: its text, its pictures and films, or a page of a PDF.
import { explain, find, make, t } from "./page.js";
import { isStage, recognize, sleep } from "./zyre-kit.js";

/** @typedef {import("./zyre.js").Room} Room */
/** @typedef {import("./zyre.js").State<Record<string, any>>} State */
/** @typedef {{ id: string, text: string, kind: string, options: string[], isQuiz: boolean, seconds?: number }} Question */
/** @typedef {{ question: Question, right: string[] }} Poll */
/**
 * @typedef {object} Slide Only the speaker gets `right`, `notes` and `problem`.
 * @property {string} title
 * @property {string} html
 * @property {Question | null} question
 * @property {string[]} [right]
 * @property {string} [notes]
 * @property {string} [problem] why the last change of the file is not shown
 * @property {Poll[]} [typed]
 * @property {Question[]} [removed] the typed questions that the speaker has removed
 * @property {Record<string, { version?: string, problem?: string }>} [files]
 * @property {string} [pdf] the version of the PDF
 * @property {boolean} [isExample]
 */

/**
 * @typedef {object} Place Where the talk is: see talk.js.
 * @property {() => Slide[]} slides
 * @property {() => number} currentIndex
 * @property {(index?: number) => Poll[]} polls
 * @property {(step?: number) => Poll | undefined} poll
 * @property {() => boolean} isLobby
 */

/** Seconds until a page of a PDF is requested again. */
const RETRY = 2;
/** Pixels across the small picture of a page. */
const SMALL_WIDTH = 1920;

/** @param {string} sentence */
const notice = (sentence) => make("span", { className: "notice" }, sentence);

/** The program puts its hints among the speaker's notes, which stay as they are. @param {string} line */
function translateHint(line) {
  const found = recognize(line);
  return found?.key.startsWith("said-hint-") && found.english === line ? explain(line) : line;
}

/** @param {string} notes */
const showNotes = (notes) =>
  Object.assign(find("#notes"), { textContent: notes?.replace(/.+/g, translateHint), hidden: !notes });

/**
 * Returns the function that gives a text of a slide as the guest reads it. Only zyre's own example is translated.
 * @param {Slide} slide
 * @returns {(text: string) => string}
 */
export const wordsOf =
  ({ isExample }) =>
  (text) =>
    isExample ? text.replace(/\S(.*\S)?/, (words) => explain(words)) : text;

/** @param {HTMLElement} parent @param {Slide} slide */
function translateExample(parent, slide) {
  const texts = document.createTreeWalker(parent, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) texts.currentNode.nodeValue = wordsOf(slide)(texts.currentNode.nodeValue ?? "");
}

/** @param {HTMLElement} parent */
function adaptText(parent) {
  for (const table of parent.querySelectorAll("table")) table.tabIndex = 0; // a keyboard scrolls it
  for (const link of parent.querySelectorAll("a")) Object.assign(link, { target: "_blank", rel: "noreferrer" });
  parent.querySelectorAll("h1, h2, h3, h4, h5, h6").forEach((heading, index) => {
    const className = heading.tagName === "H1" ? "first" : "";
    heading.replaceWith(make(index ? "h3" : "h2", { className }, ...heading.childNodes)); // the page has the h1
  });
}

/**
 * @param {Room} room
 * @param {HTMLImageElement | HTMLVideoElement} element
 * @param {Slide["files"]} files
 */
function loadFile(room, element, files) {
  const name = element.dataset.file;
  const { version = "", problem } = files?.[name ?? ""] ?? {};
  /** @param {string} sentence */
  const fail = (sentence) => (element.closest(".film") ?? element).replaceWith(notice(sentence));
  if (problem) return fail(explain(problem));
  if (name === undefined) {
    element.onerror = () => fail(t("no-remote-file", { name: element.src.slice(0, 100) }));
    return;
  }
  element.onerror = () => fail(t("no-file", { name }));
  element.src = room.address("picture", { name, version });
  if (element instanceof HTMLVideoElement) element.poster = room.address("picture", { name, version, is_poster: true });
}

/**
 * Loads a page of a PDF, and tries again for as long as it is the current one.
 * @param {Room} room
 * @param {HTMLImageElement} picture
 * @param {string} version
 * @param {boolean} hasNext
 */
async function loadPage(room, picture, version, hasNext) {
  const index = Number(picture.dataset.page);
  const isLarge = isStage() && screen.width * devicePixelRatio > SMALL_WIDTH;
  /** @param {number} page */
  const address = (page) => room.address("page_picture", { index: page, version, is_large: isLarge });
  const problem = notice("");
  picture.alt = t("page", { number: index + 1 });
  while (picture.isConnected) {
    try {
      picture.src = address(index);
      const { text, notes } = await room.call("page_text", { index });
      await picture.decode();
      if (!picture.isConnected) return;
      Object.assign(picture, { alt: text || picture.alt, hidden: false });
      problem.remove();
      showNotes(notes);
      if (hasNext && room.page?.isHost) new Image().src = address(index + 1);
      return;
    } catch (error) {
      // The browser's own sentence for a picture that fails to load is English.
      problem.textContent =
        error instanceof DOMException ? t("no-file", { name: picture.alt }) : explain(/** @type {Error} */ (error));
      picture.hidden = true;
      picture.after(problem);
      await sleep(RETRY);
    }
  }
}

/**
 * Shows a slide. Returns a function that stops its films.
 * @param {Room} room
 * @param {State} state
 * @param {Slide} slide
 * @param {boolean} hasNext
 * @param {typeof import("./film.js")} [films] is needed if the slide has a film
 */
export function showSlide(room, state, slide, hasNext, films) {
  const { html, notes = "", files, pdf } = slide;
  /** @type {HTMLElement} */
  const parent = find("#slide");
  parent.innerHTML = html; // made from the host's Markdown, in which HTML stays text
  adaptText(parent);
  if (slide.isExample) translateExample(parent, slide);
  showNotes(wordsOf(slide)(notes));
  for (const picture of parent.querySelectorAll("img")) {
    if (pdf) loadPage(room, picture, pdf, hasNext);
    else loadFile(room, picture, files);
  }
  for (const video of parent.querySelectorAll("video")) loadFile(room, video, files);
  const stops = [...parent.querySelectorAll("video")].map((video) => films?.showFilm(room, state, video));
  scrollTo(0, 0);
  return () => {
    for (const stop of stops) stop?.();
  };
}
