// What most pages need: a name for the guest, the state of the connection, and the code for further guests.
import { join, RoomError } from "./zyre.js";
import { JOIN_OPTIONS, knownOptions } from "./zyre-arguments.js";
import { classifyDevice } from "./zyre-devices.js";
import { holdEarlyTaps } from "./zyre-early-taps.js";
import { makeElement } from "./zyre-elements.js";
import { guardAddress, hideIfPrivate, hideKey, isReadyPage } from "./zyre-host-key.js";
import { ownLanguage, translated } from "./zyre-labels.js";
import { keyIn, pageKeys, siteUrl } from "./zyre-link.js";
import { explain } from "./zyre-refusals.js";
import { followKeyboard } from "./zyre-safari.js";
import { languageSwitch, protectRoom } from "./zyre-switch.js";
import { format, isPageTranslated, needTexts, readsEnglish, t } from "./zyre-texts.js";

export { caveats } from "./zyre-caveats.js";
export { explain, format, languageSwitch, t, translated };

/** Makes an element with properties or attributes. Children are elements or texts; a text is never read as markup. */
export const make = (tag, properties = {}, ...children) => makeElement(tag, properties, children);

export const find = (selector) => document.querySelector(selector);

const kept = new WeakMap();

/** Shows one element for each item, and keeps the element of an item that stays, so that no tap on it is lost. An item
 * is a text, a number, or an object with an `id` or a `uuid`. `create` makes its element; `update` is called each time. */
export const each = (parent, items, create, update = () => {}) => {
  const before = kept.get(parent) ?? new Map(), now = new Map();
  kept.set(parent, now);
  for (const item of items) {
    let key = item?.id ?? item?.uuid ?? item;
    while (now.has(key)) key = `${key}\0`; // equal items
    now.set(key, before.get(key) ?? create(item));
    before.delete(key);
    update(now.get(key), item);
  }
  before.forEach((element) => element.remove());
  let next = parent.firstElementChild;
  for (const element of now.values()) {
    if (element === next) next = next.nextElementSibling;
    else parent.insertBefore(element, next);
  }
};

/** Returns a text that all tabs of this phone share, and changes it if there is a new value. */
export const remembered = (name, value) => {
  try {
    if (value !== undefined) localStorage.setItem(name, value);
    return localStorage.getItem(name) || "";
  } catch {
    return "";
  }
};

const notice = globalThis.document && make("p", { className: "notice", role: "status", hidden: true });

/** The notice floats below the header, so that it neither covers the header nor moves the page. */
const placeNotice = () => {
  if (!notice.hidden) notice.style.setProperty("--below-header", `${Math.max(0, find("header")?.getBoundingClientRect().bottom ?? 0)}px`);
};

let fading;
const say = (text, seconds) => {
  clearTimeout(fading);
  if (seconds) fading = setTimeout(say, seconds * 1000, "");
  notice.textContent = text;
  notice.hidden = !text;
  placeNotice();
};

/** Returns the QR code of this page as a picture, and its address. */
export const code = async () => (await import("./zyre-invite.js")).pageCode();

/** Shows the dialog with the code for further guests. */
export const invite = async (room) => {
  const codes = await import("./zyre-invite.js");
  codes.useRoom(room);
  await codes.invite();
};

const linkHash = () => pageKeys()[0].replace(/^./, "#$&"); // as before a router has changed it
const isOpen = globalThis.document && location.protocol === "http:";
const OPEN = "This page is not encrypted: others in this Wi-Fi can read along.";

/** Whether the site says that it knows none of the page's keys. */
const isLinkInvalid = async () => {
  for (const key of pageKeys()) {
    const answer = await fetch(new URL("zyre.qr?only-key", siteUrl()), { method: "POST", body: `#${key}` });
    if (!answer.headers.get("Zyre-Refusal")?.includes('"link-invalid"')) return false;
  }
  return true;
};

/** With `checksLink`, the question goes away if the link is not valid, so that `join` can say so at once. */
const askName = (checksLink) =>
  new Promise((resolve) => {
    const input = make("input", { id: "name", dir: "auto", value: remembered("zyre-name"), maxLength: 80, required: true, autocomplete: "nickname" });
    const form = make(
      "form", { ...ownLanguage(), className: "welcome card" },
      translated(make("h2", {}, "Your name"), "zyre-your-name"),
      translated(make("label", { htmlFor: "name", className: "soft" }, "All people in this room see it."), "zyre-name-is-seen"),
      input,
      translated(make("button", { className: "main" }, "Join"), "zyre-join"),
    );
    if (isOpen) form.append(translated(make("p", { className: "soft" }, OPEN), "zyre-unencrypted"));
    form.onsubmit = (event) => {
      event.preventDefault();
      remembered("zyre-name", input.value);
      remembered("zyre-entered", linkHash());
      form.remove();
      resolve(input.value);
    };
    (find("main") ?? document.body).prepend(form);
    input.focus();
    if (checksLink) isLinkInvalid().then((isInvalid) => isInvalid && (form.remove(), resolve("guest")), () => {});
  });

const SILENCE = 5000; // ms; the clock of a connected page gets an answer every four seconds

// A browser without network may reach a server on its own computer. Otherwise, people must know that nothing is sent.
const watch = async (room) => {
  if (!navigator.onLine && notice.hidden && room.places.silence() > SILENCE) {
    await fetch(new URL("zyre.css", siteUrl()), { method: "HEAD", cache: "no-store" }).catch(() => dispatchEvent(new Event("offline")));
  }
  setTimeout(watch, 1000, room);
};

let isOver = false; // whether the link is not valid, or its host has stopped
const ENDED = 4002;
const CONNECTING = "Connecting …";
const UNSTORED = " Keep this page open: the browser cannot store changes.";
const FAR = "Still connecting. Is this device in the Wi-Fi of the host?";

/** Returns a button with the name and the colour of the guest. A tap on it asks for another name. */
const nameButton = (room) => {
  const onclick = () => (remembered("zyre-entered", ""), location.reload());
  const button = make("button", { className: "me", title: "Change the name", onclick }, make("i"), make("bdi"));
  room.people.subscribe(() => {
    button.firstChild.style.background = room.me.color;
    if (button.lastChild.textContent !== room.me.name) button.lastChild.textContent = room.me.name;
  });
  return translated(button, "zyre-change-name", {}, "title");
};

/** Returns a function that disables the controls in `main` and in dialogs, or enables them again. Those within an
 * element of the class "stays" need no server. */
const locker = () => {
  const locked = new Set();
  return () => {
    document.body.classList.toggle("zyre-over", isOver);
    if (!isOver) return locked.forEach((control) => (control.disabled = false)), locked.clear();
    for (const control of document.querySelectorAll(":is(main, dialog) :is(button, input, textarea, select):enabled")) {
      if (!control.closest(".stays")) (control.disabled = true), locked.add(control);
    }
  };
};

/** Says when the connection is lost, or the page is over. */
const showConnection = (room) => {
  let lost = ""; // why there is no connection
  const lock = room.page ? locker() : () => {}, { groups } = room;
  const update = () => {
    const count = room.unsent, unsent = count && t("zyre-unsent", { count }, `${count} ${count > 1 ? "changes are" : "change is"} not sent yet.`);
    const text = explain(lost) + (count ? ` ${unsent}${room.unstored ? explain(UNSTORED) : ""}` : "");
    if (lost && text !== notice.textContent) say(text);
    lock();
  };
  setInterval(update, 300);
  room.on("offline", ({ code, why }) => ((isOver = code === ENDED), (lost = isOver ? why : "Connection lost. Trying again …"), update()));
  room.on("refused", ({ what, why }) => (what ? say(t("zyre-not-sent", { cause: explain(why) }, `Not sent: ${why}`), 8) : ((lost = why), (isOver = true), update())));
  room.on("gap", ({ missed }) => missed && say(t("zyre-missed", { count: missed }, `${missed} messages did not arrive in time.`), 8));
  room.on("welcome", () => {
    const isOutdated = room.page && `${room.groups}` !== `${groups}`; // the same link now has another question or talk
    if (isOutdated && dispatchEvent(new Event("zyre-reload", { cancelable: true }))) location.reload(); // an armed alarm objects
    say((lost = ""));
    isOver = false;
    lock();
  });
  watch(room);
};

/** Lets a page of a household open without its computer, with the files that it has loaded. */
const keepOffline = async () => {
  await navigator.serviceWorker.register(new URL("zyre-worker.js?zyre-library", siteUrl()));
  const files = performance.getEntriesByType("resource").map(({ name }) => name).filter((name) => /\.(m?js|css)$/.test(name));
  (await navigator.serviceWorker.ready).active.postMessage([location.href.split("#")[0], ...files]);
};

/** Lets this address lead to the kept films again if the computer is away: see fallback_page.py. */
const renewFallback = async () => {
  if (!remembered(`zyre-fallback ${location.pathname}`)) return;
  await (await import("./zyre-cache.js")).cacheFallback(location.pathname);
};

const ENTER_OPTIONS = ["asks", "invites", "hidesKey", "groups", ...JOIN_OPTIONS];

/** Asks for a name, once for each phone and link, and joins the groups of the link. Until then, the rest of `main` is
 * hidden. Interruptions and refused writes are shown below the header, where nothing moves. */
export async function enter(given) {
  const { asks = true, invites = true, hidesKey = isReadyPage(), groups = [], ...options } = knownOptions("enter", given, ENTER_OPTIONS);
  if (!find("header")) document.body.prepend(make("header", {}, make("h1", {}, document.title)));
  const codes = import("./zyre-invite.js"); // now, because this server may die
  const inviting = make("button", { textContent: "Invite", onclick: async () => (await codes).invite(), hidden: !invites });
  find("header").append(inviting, ...(isPageTranslated ? [languageSwitch()] : []));
  find("header").after(notice);
  addEventListener("scroll", placeNotice, { passive: true });
  new ResizeObserver(placeNotice).observe(find("header"));
  document.body.classList.add("entering");
  followKeyboard();
  addEventListener("hashchange", () => isOver && keyIn(location) && location.reload()); // a new code may differ only behind "#"
  const home = make("a", { className: "zyre-home", href: new URL(`../${linkHash()}`, options.url ?? siteUrl()), ariaLabel: "All pages" });
  if (location.pathname !== "/" && remembered("zyre-home") === home.href) find("header").prepend(home); // also beside the question
  const usesKit = find("link[href$='zyre-pages.css']"); // a copy of an earlier ready page; the kit needs the English texts, too
  const needsTexts = !isPageTranslated && (usesKit || !readsEnglish());
  if (needsTexts) await needTexts(options.url ?? siteUrl());
  translated(inviting, "zyre-invite");
  translated(home, "zyre-all-pages", {}, "aria-label");
  Object.assign(notice, ownLanguage());
  const isKnown = remembered("zyre-name") && remembered("zyre-entered") === linkHash();
  if (hidesKey) guardAddress(home, asks && !isKnown);
  const name = isKnown ? remembered("zyre-name") : asks ? await askName(!options.url && options.key === undefined) : "guest";
  say(explain(CONNECTING));
  const timer = setTimeout(() => {
    if (!find("#zyre-problem")) say(explain(FAR));
    if (hidesKey) hideIfPrivate(home);
  }, 8000);
  try {
    const room = await join(groups, { name, waits: true, ...options });
    say("");
    if (room.page) classifyDevice(room, asks);
    if (hidesKey && room.is_private) hideKey(`#${room.key}`, home);
    if (asks) inviting.before(nameButton(room));
    if (room.page?.hasHome) find("header").prepend(home);
    if (room.page?.isHousehold) keepOffline().catch(() => {}); // a private window has no storage for it
    else if (room.page) renewFallback().catch(() => {});
    const sayRefusal = (error) => error instanceof RoomError && say(explain(error), error.why !== "store" && 8);
    addEventListener("unhandledrejection", ({ reason }) => sayRefusal(reason));
    addEventListener("error", ({ error }) => sayRefusal(error));
    if (needsTexts) needTexts(options.url ?? siteUrl()); // the computer may have been away at first
    protectRoom(room);
    showConnection(room);
    codes.then(({ useRoom }) => useRoom(room));
    document.body.classList.remove("entering");
    holdEarlyTaps(room.places.stores);
    if (find("#room")) find("#room").hidden = false;
    if (isOpen && !asks) (find("main") ?? document.body).append(translated(make("p", { className: "soft zyre-open" }, OPEN), "zyre-unencrypted"));
    return room;
  } catch (error) {
    say(explain(error));
    inviting.hidden = isOver = true;
    if (hidesKey && error.code !== "link-invalid") hideIfPrivate(home);
    throw error;
  } finally {
    clearTimeout(timer);
  }
}
