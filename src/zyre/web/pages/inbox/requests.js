// The host's list of phones that ask for their earlier folder. It is loaded with the first request.
import { each, find, make, t } from "./page.js";
import { actsOn, trying, write } from "./zyre-kit.js";

/**
 * @param {import("./zyre.js").Room} room
 * @param {import("./account.js").Returning} returning
 */
export function showRequests(room, { requests, folders }) {
  find("#requests").hidden = !requests.length;
  each(
    find("#requests"),
    requests,
    ({ id }) => makeRequest(room, id, folders),
    ({ parts }, { id, number }) => {
      write(parts.question, t("request", { number }));
      write(parts.none, t("choose-folder"));
      write(parts.allow, t("allow"));
      write(parts.decline, t("decline"));
      const position = requests.findIndex((request) => request.id === id);
      for (const button of [parts.allow, parts.decline]) actsOn(button, `${id} ${position}`);
    },
  );
}

/**
 * No folder is chosen in advance, so that a careless tap opens none.
 * @param {import("./zyre.js").Room} room
 * @param {string} id
 * @param {string[]} folders
 */
function makeRequest(room, id, folders) {
  const parts = {
    question: make("span"),
    none: make("option", { value: "" }),
    allow: make("button", { type: "submit" }),
    decline: make("button", { type: "button", onclick: trying(() => room.call("answer", { id })) }),
  };
  const options = folders.map((folder) => make("option", { value: folder }, folder));
  const choice = make("select", { required: true }, parts.none, ...options);
  const form = make("form", { className: "card" }, make("label", {}, parts.question, choice));
  form.append(parts.allow, parts.decline);
  form.onsubmit = trying((/** @type {Event} */ event) => {
    event.preventDefault();
    return room.call("answer", { id, folder: choice.value });
  });
  return Object.assign(form, { parts });
}
