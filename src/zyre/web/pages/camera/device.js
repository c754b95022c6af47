// The sound and the screen of this device, with the rules of iPhones.
import { isWebKit } from "./zyre-safari.js";

/** Monotonic time. */
export const seconds = () => performance.now() / 1000;

/** Returns a function for the seconds since this call. It also asks the wall clock, which goes on while a phone sleeps. */
export function stopwatch() {
  const [start, wallStart] = [seconds(), Date.now()];
  return () => Math.max(seconds() - start, (Date.now() - wallStart) / 1000);
}

/** Whether this is an iPhone or iPad that is too old for `useSound`. */
export const obeysSilentSwitch = () => isWebKit() && navigator.maxTouchPoints > 0 && !("audioSession" in navigator);

/**
 * Tells Safari the use of sound. "playback" is heard although the phone is on "silent", but forbids the microphone.
 * @param {boolean} records
 */
export function useSound(records) {
  const { audioSession } = /** @type {{audioSession?: {type: string}}} */ (navigator);
  if (audioSession) audioSession.type = records ? "play-and-record" : "playback";
}

/**
 * Returns a context for sound that starts again after a call or a locked screen, at the latest with the next tap.
 * @param {number} sampleRate
 */
export function lastingSound(sampleRate) {
  const context = new AudioContext({ sampleRate });
  const closed = new AbortController();
  const resume = () => {
    if (context.state === "closed") closed.abort();
    else if (context.state !== "running") context.resume().catch(() => {});
  };
  context.onstatechange = resume;
  for (const type of ["visibilitychange", "click", "touchend"]) {
    document.addEventListener(type, resume, { signal: closed.signal });
  }
  return context;
}

/**
 * Shows an element on the whole screen. iPhones allow that only for films, so there it fills the window until a tap.
 * @param {HTMLElement} element
 */
export function fillScreen(element) {
  if (document.fullscreenEnabled) return element.requestFullscreen();
  element.classList.toggle("fills");
  element.onclick = () => element.classList.remove("fills");
}
