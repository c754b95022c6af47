// Fits a slide to a screen at which the whole room looks, because a room cannot scroll.
import { find, make } from "./page.js";
import { fillStage, isStage } from "./zyre-kit.js";

/** Characters of text that still count as the caption of a picture. */
const LONGEST_CAPTION = 120;
/** The scale of a slide with a few words. */
const LARGEST = 1.45;

/** Resolves when the styles for a stage have arrived. */
export const styled = new Promise((onload) => {
  document.head.append(make("link", { rel: "stylesheet", href: "projector.css", onload, onerror: onload }));
});

/** @type {HTMLElement} */
const slide = find("#slide");
const fit = fillStage(find("#content"), LARGEST);

/** Returns the paragraph with the picture or film, if the slide has nothing else but a caption. */
function soleFigure() {
  const media = slide.querySelectorAll("img, .film");
  const figure = media[0]?.closest("#slide > p");
  if (media.length !== 1 || !figure || figure.textContent?.trim() !== media[0].textContent) return undefined;
  const others = [...slide.children].filter((child) => child !== figure);
  const isShort = others.map((child) => child.textContent).join("").length <= LONGEST_CAPTION;
  return isShort && others.length <= 2 && others.every((child) => child.matches("h2, h3, p")) ? figure : undefined;
}

/** Lets a picture or the text fill the screen. */
export function arrangeProjector() {
  const figure = soleFigure();
  figure?.classList.add("figure");
  document.body.classList.toggle("is-stage", isStage());
  const isAlone = ["#poll", "#staged", "#board", "#waiting"].every((part) => find(part).hidden);
  document.body.classList.toggle("is-full", isStage() && Boolean(figure) && isAlone);
  fit();
}

addEventListener("resize", arrangeProjector);
// A sentence replaces a picture that fails to load.
new MutationObserver(arrangeProjector).observe(slide, { childList: true, subtree: true });
new MutationObserver(arrangeProjector).observe(find("#board"), { childList: true });
