// The button with which a guest chooses another language than that of the browser.
import { translated, translatePage } from "./zyre-labels.js";
import { siteUrl } from "./zyre-link.js";
import { catalogue, catalogueUrl, chosenLanguage, isPageTranslated, loadLanguage } from "./zyre-texts.js";

const YEAR = 365 * 86_400; // seconds

/** @type {HTMLButtonElement | undefined} */
let opener;
/** @type {{online: boolean, unsent: number, unstored: boolean} | undefined} */
let room;
/** @type {URL | undefined} the folder from which the HTTP cache may have all languages */
let keptAt;

/** Lets the switch see whether a room has unsent changes. @param {NonNullable<typeof room>} joined */
export function protectRoom(joined) {
  room = joined;
}

/** @param {string} language */
function remember(language) {
  // biome-ignore lint/suspicious/noDocumentCookie: the Cookie Store API needs https
  document.cookie = `zyre-language=${language}; path=/; samesite=lax; max-age=${YEAR}`;
}

/** @param {Element} element */
function isInUse(element) {
  if (element instanceof HTMLMediaElement) return !element.paused;
  if (!(element instanceof HTMLInputElement || element instanceof HTMLTextAreaElement)) return true;
  return !["checkbox", "radio", "range"].includes(element.type) && element.value !== element.defaultValue;
}

export function mayReload() {
  if (room && (!room.online || room.unsent || room.unstored)) return false;
  if ([...document.querySelectorAll("input, textarea, [contenteditable], audio, video")].some(isInUse)) return false;
  return ["zyre-reload", "beforeunload"].every((type) => dispatchEvent(new Event(type, { cancelable: true })));
}

/** Only a reload reaches each text that a script has written. But it must not cost the guest anything.
 * @param {string} language */
async function choose(language) {
  const kept = !room?.online && keptAt;
  await (kept ? loadLanguage(kept, language, "default") : loadLanguage(siteUrl(), language));
  remember(language);
  if (!kept && chosenLanguage() === language && mayReload()) return location.reload();
  translatePage();
  dispatchEvent(new Event("zyre-language"));
}

/** Lets the switch work without the computer. Returns the addresses that the page must cache. @param {URL} folder */
export function useKeptLanguages(folder) {
  keptAt = folder;
  const { language, languages } = catalogue();
  const chosen = chosenLanguage() ?? language;
  // A cached page starts in the language of its last visit. That stays if the cache lacks the chosen one.
  if (chosen !== language && languages.includes(chosen)) choose(chosen).catch(() => {});
  return languages.map((one) => catalogueUrl(folder, one));
}

/** @param {string} language */
function buttonFor(language) {
  const name = new Intl.DisplayNames([language], { type: "language" }).of(language) ?? language;
  const button = Object.assign(document.createElement("button"), { lang: language, translate: false });
  button.textContent = name[0].toLocaleUpperCase(language) + name.slice(1);
  button.autofocus = button.classList.toggle("main", language === catalogue().language);
  return button;
}

function showLanguages() {
  const dialog = translated(document.createElement("dialog"), "zyre-language", {}, "aria-label");
  const close = translated(document.createElement("button"), "zyre-close");
  const problem = document.createElement("p");
  problem.setAttribute("role", "alert");
  for (const button of catalogue().languages.map(buttonFor)) {
    button.onclick = () =>
      choose(button.lang).then(
        () => dialog.close(),
        () => translated(problem, "refusal-no-answer"),
      );
    dialog.append(button);
  }
  close.onclick = () => dialog.close();
  dialog.onclose = () => dialog.remove();
  dialog.className = "zyre-languages stays";
  dialog.append(problem, close);
  document.body.append(dialog);
  dialog.showModal();
}

/** Returns the button, which is the same at each call. */
export function languageSwitch() {
  if (opener) return opener;
  const chosen = chosenLanguage();
  if (chosen) remember(chosen); // a browser may shorten the life of a cookie that a script has set
  opener = translated(document.createElement("button"), "zyre-language", {}, "aria-label");
  const hidden = !isPageTranslated || catalogue().languages.length < 2;
  return Object.assign(opener, { type: "button", className: "zyre-language stays", onclick: showLanguages, hidden });
}
