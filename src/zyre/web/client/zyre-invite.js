// The codes with which further phones come in: for the Wi-Fi, for the page, and on an NFC tag.
import { explain, make, t } from "./page.js";
import { ownLanguage } from "./zyre-labels.js";
import { hasPrivateKey, pageKeys, siteUrl } from "./zyre-link.js";
import { fetchSignedIn, LoginNeeded } from "./zyre-login.js";

let room;
const shown = new Set(); // elements with the codes

/** Asks the gateway of a room from now on, so that the codes lead to another computer when the first has died, and follow a new address. */
export function useRoom(joined) {
  if (room === joined) return;
  room = joined;
  addEventListener("zyre-language", () => shown.forEach(showCodes));
  for (const type of ["welcome", "gateways"]) room.on(type, () => shown.forEach(showCodes));
}

const ownLink = () => `${location.href.split("#")[0]}#${room ? room.places.key : pageKeys()[0]}`; // no other gateway gets the key
const isPrivate = () => (room ? room.is_private || room.page?.isHost : hasPrivateKey());
const isGuest = () => room && !isPrivate(); // a page that has not joined may have the host's link

async function ask(mayRepeatKey) {
  const answer = await (await fetchSignedIn(room?.places.code ?? new URL("zyre.qr", siteUrl()), { method: "POST", body: ownLink() })).json();
  // A site repeats a key that it does not know, as when it has taken the port of the page's own site.
  if (answer.isUnknown && !mayRepeatKey) throw new Error("The computer has no link for guests.");
  return answer;
}

const picture = (svg, alt) => make("img", { alt, src: "data:image/svg+xml," + encodeURIComponent(svg) });

const address = (url) => make("code", {}, ...url.split(/(?=#)/).flatMap((part) => [part, make("wbr")])); // the key stays whole

export async function pageCode() {
  const { url, svg } = await ask(!isPrivate());
  return [picture(svg, t("zyre-page-code", {}, "QR code of this page")), address(url)];
}

/** Returns an element with the codes that a new guest scans, and the link. */
async function codes() {
  const { url, svg, wifi, problem } = await ask(isGuest());
  const step = (words, ...content) => make("div", {}, make("p", {}, make("b", {}, words)), ...content);
  const page = step(wifi ? t("zyre-step-page", {}, "2. Open this page") : t("zyre-scan", {}, "Scan this with a phone in this Wi\u2011Fi"), picture(svg, t("zyre-page-code", {}, "QR code of this page")), address(url));
  if (problem) page.append(make("p", { className: "soft" }, explain(problem)));
  const password = wifi?.password ? [t("zyre-password", {}, ", password"), " ", make("bdi", { dir: "ltr" }, wifi.password)] : [];
  const words = wifi && make("code", { dir: "auto" }, make("bdi", {}, wifi.name), ...password);
  const first = wifi ? [step(t("zyre-step-wifi", {}, "1. Join the Wi-Fi"), picture(wifi.svg, t("zyre-wifi-code", {}, "QR code of the Wi-Fi")), words)] : [];
  return [make("div", { className: "zyre-codes" }, ...first, page), url];
}

/** Puts the codes into an element, and keeps them up to date. */
export const showCodes = async (element) => (shown.add(element), element.replaceChildren((await codes())[0]));

/** Returns a button that copies a text. Pages without encryption have no `navigator.clipboard`. */
export function copyButton(label, text) {
  const button = make("button", { type: "button" }, label);
  button.onclick = () => {
    const field = make("textarea", { value: text, readOnly: true, style: "position: fixed; opacity: 0" });
    button.after(field);
    field.select();
    field.setSelectionRange(0, text.length); // iPhones ignore select()
    button.classList.toggle("zyre-copied", document.execCommand("copy"));
    field.remove();
    button.focus();
    setTimeout(() => button.classList.remove("zyre-copied"), 1500);
  };
  return button;
}

const byApp = () => t("zyre-tag-by-app", {}, "For an NFC tag: copy the link, and write it as a URL with any NFC app.");

export async function invite() {
  // Only the computer knows the link for guests, and a host must not pass on its own.
  const spareLink = isGuest() ? `${location.href.split("#")[0]}#${room.key}` : "";
  const [element, url] = await codes().catch((error) => [make("p", {}, error instanceof LoginNeeded ? explain(error) : t("zyre-no-code", {}, "The computer does not answer, so there is no code.")), spareLink]);
  const close = make("button", { className: "main", textContent: t("zyre-close", {}, "Close"), autofocus: true, onclick: () => dialog.close() });
  const said = make("p", { className: "soft", role: "status", hidden: !url }, byApp()), end = new AbortController();
  const tag = make("button", { textContent: t("zyre-write-tag", {}, "Write on an NFC tag"), hidden: !globalThis.NDEFReader });
  tag.onclick = async () => {
    said.textContent = t("zyre-hold-tag", {}, "Hold the tag to the back of this phone.");
    try {
      await new NDEFReader().write({ records: [{ recordType: "url", data: url }] }, { signal: end.signal });
      said.textContent = t("zyre-tag-written", {}, "The tag has the link now. It works as long as the link does.");
    } catch (error) {
      said.textContent = `${t("zyre-tag-failed", { cause: error.message }, `The tag was not written: ${error.message}`)} ${byApp()}`;
    }
  };
  const warning = location.protocol === "http:" ? [make("p", { className: "soft" }, t("zyre-invite-unencrypted", {}, "This page is not encrypted: others in this Wi\u2011Fi can read along."))] : [];
  const buttons = make("div", { className: "row" }, ...(url ? [copyButton(t("zyre-copy-link", {}, "Copy the link"), url), tag] : []), close);
  const dialog = make("dialog", { ...ownLanguage(), className: "stays", ariaLabel: t("zyre-invite-others", {}, "Invite others") }, element, buttons, said, ...warning);
  dialog.onclose = () => (end.abort(), dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
}
