// The WebDAV account of this phone. It is made at its first use, so that people can name their folder before.
import { find, make, remembered, t } from "./page.js";
import { copyButton } from "./zyre-invite.js";
import { trying } from "./zyre-kit.js";

/** @typedef {{ address: string, user: string, password: string }} Account */

/**
 * Shows the account when its section is unfolded, and returns a function that gets it.
 * @param {import("./zyre.js").Room} room
 */
export function offerAccount(room) {
  /** @type {Account | undefined} */
  let account;
  const getAccount = async () => {
    if (!account) {
      const { user, password } = await room.call("account", { name: find("#owner").value });
      account = { address: new URL("dav/", location.href).href, user, password };
    }
    return account;
  };
  room.on("welcome", () => {
    account = undefined; // after a restart, it may have another password
  });
  find("#owner").value = remembered("zyre-name");
  find("#app").ontoggle = trying(async () => show(await getAccount()));
  addEventListener("zyre-language", () => account && show(account));
  find("#return form").onsubmit = trying(async (/** @type {Event} */ event) => {
    event.preventDefault();
    await room.call("recover", { password: find("#password").value });
    account = undefined;
    find("#password").value = "";
    find("#return").open = find("#app").open = false;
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
