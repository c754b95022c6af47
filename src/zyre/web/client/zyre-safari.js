// Makes up for the differences of Safari and other browsers on iPhones: see docs/reference/browsers.md.

export const isWebKit = () => /AppleWebKit\//.test(navigator.userAgent) && !/Chrome\//.test(navigator.userAgent);

/** Returns a signal like that of `AbortSignal.timeout`, which Safari 15 lacks. @param {number} ms */
export function timeLimit(ms) {
  if (AbortSignal.timeout) return AbortSignal.timeout(ms);
  const controller = new AbortController();
  setTimeout(() => controller.abort(), ms);
  return controller.signal;
}

/**
 * Wraps a promise that a module awaits at its top level. If it fails, WebKit alone would fire no "error".
 * @template T
 * @param {Promise<T>} promise
 */
export function reported(promise) {
  if (isWebKit()) promise.catch((error) => reportError(error));
  return promise;
}

/** Keeps a page above the keyboard if its viewport asks for that. Safari ignores `interactive-widget`. */
export function followKeyboard() {
  const view = window.visualViewport;
  if (!view || !document.querySelector("meta[name=viewport][content*=resizes-content]")) return;
  const root = document.documentElement;
  const follow = () => {
    const isCovered = Math.abs(view.scale - 1) < 0.01 && view.height < root.clientHeight - 1;
    const height = isCovered ? `${view.height}px` : "";
    if (height !== root.style.getPropertyValue("--above-keyboard")) {
      const lists = [...document.querySelectorAll("[role=log]")];
      const atEnd = lists.filter((list) => list.scrollHeight - list.scrollTop - list.clientHeight < 2);
      root.style.setProperty("--above-keyboard", height);
      root.classList.toggle("zyre-keyboard", isCovered);
      for (const list of atEnd) list.scrollTop = list.scrollHeight;
    }
    // Safari has pushed the page up to show the field.
    if (isCovered && document.body.scrollHeight <= view.height + 1) scrollTo(0, 0);
  };
  view.addEventListener("resize", follow);
  view.addEventListener("scroll", follow);
}

/**
 * Whether this browser needs a film in converted form.
 * @param {{isPlayable: boolean, suitsApple?: boolean}} about the result of the call "about"
 */
export const needsConversion = ({ isPlayable, suitsApple }) => !isPlayable || (suitsApple === false && isWebKit());
