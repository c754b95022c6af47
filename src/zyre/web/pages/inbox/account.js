// The WebDAV account of this phone. It is made at its first use, so that people can name their folder before.
import { find, make, remembered, t } from "./page.js";
import { copyButton } from "./zyre-invite.js";
import { trying, write } from "./zyre-kit.js";

/**
 * @typedef {{ address: string, user: string, password: string }} Account
 *
 * @typedef {object} Returning
 * @property {boolean} wasHere whether this device has had a folder at another address of the computer
 * @property {string} number of this phone's request to the host; empty without one
 * @property {{id: string, number: string}[]} requests only for the host
 * @property {string[]} folders only for the host
 */

const SCREEN = `${Math.min(screen.width, screen.height)}x${Math.max(screen.width, screen.height)}`;

/** @type {Account | undefined} */
let account;
/** @type {import("./overview.js").Overview | undefined} */
let latest;
/** @type {File[]} */
let chosen = [];

/** @param {import("./zyre.js").Room} room */
async function openAccount(room) {
  const name = find("#owner").value.trim();
  if (name && chosen.length && latest?.returning.wasHere !== false) {
    const helper = await import("./fingerprints.js").catch(() => null); // without it, the photos must still arrive
    const fingerprints = (await helper?.fingerprintsOf(chosen)) ?? [];
    await room.call("recognize", { name, screen: SCREEN, fingerprints });
  }
  const usable = /[\p{L}\p{N}]/u.test(name) ? name : t("unnamed-folder");
  const { user, password } = await room.call("account", { name: usable, screen: SCREEN });
  return { address: new URL("dav/", location.href).href, user, password };
}

/**
 * Shows the way back to an earlier folder, and notices when this phone has got one.
 * @param {import("./zyre.js").Room} room
 * @param {import("./overview.js").Overview} overview
 */
export function followAccount(room, overview) {
  const { returning, folder } = overview;
  if (latest?.folder && folder !== latest.folder) forgetAccount();
  if (latest?.returning.number && !returning.number) find("#return").open = false;
  if (!latest && returning.wasHere) find("#return").open = true;
  latest = overview;
  find("#ask").hidden = Boolean(returning.number);
  write(find("#asked"), returning.number && t("asked", { number: returning.number }));
  if (returning.requests.length || !find("#requests").hidden) {
    import("./requests.js").then(({ showRequests }) => showRequests(room, returning));
  }
}

function forgetAccount() {
  account = undefined;
  find("#return").open = find("#app").open = false;
}

/**
 * Shows the account when its section is unfolded, and returns a function that gets it.
 * @param {import("./zyre.js").Room} room
 */
export function offerAccount(room) {
  const getAccount = async () => {
    account ??= await openAccount(room);
    return account;
  };
  const noteChoice = (/** @type {FileList | undefined} */ files) => {
    chosen = Array.from(files ?? []);
  };
  // These two capture their events, because the upload begins at once, and empties the field.
  find("#add .button").addEventListener("change", () => noteChoice(find("#add [type=file]").files), true);
  addEventListener("drop", (event) => noteChoice(event.dataTransfer?.files), true);
  find("#ask").onclick = trying(() => room.call("ask_host"));
  room.on("welcome", () => {
    account = undefined; // after a restart, it may have another password
  });
  find("#owner").value = remembered("zyre-name");
  find("#app").ontoggle = trying(async () => show(await getAccount()));
  addEventListener("zyre-language", () => account && show(account));
  find("#return form").onsubmit = trying(async (/** @type {Event} */ event) => {
    event.preventDefault();
    await room.call("recover", { password: find("#password").value });
    find("#password").value = "";
    forgetAccount();
  });
  find("#passwords").hidden = !room.page?.isHost;
  find("#passwords").ontoggle = trying(async () => showPasswords(await room.call("passwords")));
  return getAccount;
}

/** @param {Account} account */
function show(account) {
  const rows = Object.entries(account).flatMap(([label, text]) => {
    const copy = copyButton(t("copy"), text);
    copy.setAttribute("aria-label", t(`copy-${label}`));
    return [make("dt", {}, t(label)), make("dd", {}, make("code", {}, text), copy)];
  });
  find("#app dl").replaceChildren(...rows);
}

/** @param {Record<string, string>} passwords by folder */
function showPasswords(passwords) {
  const rows = Object.entries(passwords).flatMap(([folder, password]) => [
    make("dt", {}, make("bdi", {}, folder)),
    make("dd", {}, make("code", {}, password)),
  ]);
  find("#passwords dl").replaceChildren(...rows);
}
