// Shows one file on the whole screen. It is loaded at the first tap on a picture.
import { explain, find, format, make, t } from "./page.js";
import { onSwipe, write } from "./zyre-kit.js";

/** @typedef {{name: string, kind: string, picture: string, original: string}} Shown */

const REFUSED = 409;
/** @type {HTMLDialogElement} */
const dialog = find("#viewer");
/** The files as they were at the tap. The page sorts them again when they become safe. @type {Shown[]} */
let files = [];
let position = 0;

/**
 * @param {Shown[]} all
 * @param {number} first
 */
export function view(all, first) {
  if (dialog.open) return;
  files = all;
  show(first);
  dialog.showModal();
  history.pushState(dialog.id, ""); // "back" closes the picture, and does not end an upload
}

/** @param {number} wanted */
function show(wanted) {
  const file = files[wanted];
  if (!file) return;
  position = wanted;
  write(find("#viewer h2"), file.name);
  Object.assign(find("#save"), { href: file.original, download: file.name.split("/").pop() });
  find("#previous").ariaDisabled = `${position === 0}`; // a disabled button would lose the focus, and the keys with it
  find("#next").ariaDisabled = `${position === files.length - 1}`;
  find("#viewer .view").replaceChildren(elementFor(file));
}

/** @param {Shown} file */
function elementFor({ name, kind, picture, original }) {
  const excuse = make("p", { className: "empty" }, t("not-shown"));
  if (kind === "file") return excuse;
  if (kind === "video") {
    const video = make("video", { src: original, controls: true, playsInline: true, autoplay: true });
    video.onerror = () => video.replaceWith(excuse);
    return video;
  }
  const image = make("img", { src: picture, alt: name });
  image.onerror = async () => {
    const answer = await fetch(picture).catch(() => null);
    if (answer?.status === REFUSED) write(excuse, explain(await answer.text()));
    image.replaceWith(excuse);
  };
  return image;
}

/** @param {number} rightward */
function turn(rightward) {
  if (!find("#viewer video")) show(position + (format.isRightToLeft ? -rightward : rightward)); // in a video, it seeks
}

find("#previous").onclick = () => show(position - 1);
find("#next").onclick = () => show(position + 1);
find("#close").onclick = () => dialog.close();
onSwipe(find("#viewer .view"), turn);
dialog.onkeydown = ({ key }) => {
  if (key === "ArrowLeft" || key === "ArrowRight") turn(key === "ArrowLeft" ? -1 : 1);
};
dialog.onclose = () => {
  find("#viewer .view").replaceChildren();
  if (history.state === dialog.id) history.back();
};
addEventListener("popstate", () => dialog.close());
