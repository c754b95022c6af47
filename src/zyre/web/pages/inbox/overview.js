// Shows which files have arrived, and which are safe.
import { each, explain, find, format, make, t } from "./page.js";
import { trying, write } from "./zyre-kit.js";

/**
 * @typedef {object} Item
 * @property {string} path
 * @property {string} version
 * @property {string} name
 * @property {keyof typeof ICONS} kind
 * @property {"safe" | "renamed" | "waiting" | "failed" | "here"} standing
 * @property {string} cause why its copy has failed
 * @property {string} copyName the name of its copy, if another file has taken its own
 *
 * @typedef {object} Overview
 * @property {string} summary in English
 * @property {Record<string, number>} amounts by kind
 * @property {string} targetFolder the name of the folder for the copies; empty for a cloud
 * @property {number} total
 * @property {number} safe the files with a checked copy
 * @property {boolean} isSeparate whether the copies lie in a cloud or on a disk of their own
 * @property {string} where the place of the copies; empty if the computer makes none
 * @property {string} folder empty until this phone has an account
 * @property {import("./account.js").Returning} returning
 * @property {string} problem
 * @property {boolean} needsCable
 * @property {number} start the position of the first of `files`
 * @property {number} step the largest number of `files`
 * @property {Item[]} files
 */

/** The status with which the computer tells why a file has no small picture. */
const REFUSED = 409;
const ICONS = { photo: "image", video: "film", file: "file" };

/** @type {Item[]} */
let shown = [];

/**
 * @param {import("./zyre.js").Room} room
 * @param {Overview} overview
 */
export function showOverview(room, overview) {
  const { total, safe, where, folder, problem, start, step, files } = overview;
  shown = files;
  delete find("#summary").dataset.t; // a switch of the language must not bring the first words back
  write(find("#summary"), summaryOf(overview));
  find("#summary").classList.toggle("safe", total > 0 && safe === total && overview.isSeparate);
  write(find("#note"), noteFor(overview));
  Object.assign(find("progress"), { max: total || 1, value: safe, hidden: !where || safe === total });
  find("#trouble").hidden = !problem;
  find("#retry").hidden = !where || (safe === total && !overview.isSeparate);
  write(find("#problem"), explain(problem));
  find("#naming").hidden = Boolean(folder);
  const place = folder ? t("in-folder", { name: folder }) : t("in-own-folder");
  const readers = room.page?.isHost ? t("host-sees-all") : t("private");
  write(find("#where"), `${t("arrival", { where: place })} ${readers}`);

  const items = files.map((file) => ({ ...file, id: `${file.path} ${file.version}` }));
  each(find("#files"), items, (item) => makeTile(room, item), updateTile);
  find("#pages").hidden = total <= step;
  find("#newer").disabled = start === 0;
  find("#older").disabled = start + step >= total;
  write(find("#range"), t("range", { first: start + 1, last: start + files.length, total }));
}

/** Takes back the words about work in progress, because the computer may be off. */
export function showSilence() {
  write(find("#note"), t("silence"));
  find("#trouble").hidden = true;
}

/** @param {Overview} overview */
const targetOf = ({ targetFolder }) => (targetFolder ? t("in-folder", { name: targetFolder }) : t("in-cloud"));

/** @param {Overview} overview */
function summaryOf(overview) {
  const { summary, total, safe } = overview;
  if (!total) return t("summary-empty");
  const parts = Object.entries(overview.amounts).map(([kind, count]) => t(`amount-${kind}`, { count }));
  if (format.language === "en" && parts.length > 2) return summary; // Intl would add a comma that the terminal lacks
  const values = { amounts: format.list(parts), where: targetOf(overview), safe };
  if (!overview.where) return t("summary-here", values);
  if (safe === total) return t("summary-all", { ...values, count: total });
  return safe ? t("summary-some", values) : t("summary-none", values);
}

/** @param {Overview} overview */
function noteFor(overview) {
  const { total, safe, where, problem, needsCable } = overview;
  if (!where) return total ? t("no-copy") : t("intro");
  if (!total) return t("intro-copy", { where: targetOf(overview) });
  if (safe === total) return overview.isSeparate ? t("checked") : "";
  if (needsCable) return t("needs-cable");
  return problem ? t("retrying") : t("copying");
}

/**
 * @param {import("./zyre.js").Room} room
 * @param {Item} item
 */
function makeTile(room, { path, version, name, kind }) {
  const frame = make("button", { type: "button", className: "picture", "data-icon": ICONS[kind] });
  frame.setAttribute("aria-label", name);
  frame.onclick = trying(() => openViewer(room, path));
  if (kind !== "file") {
    const picture = make("img", { alt: "", loading: "lazy", src: room.address("preview", { path, version }) });
    picture.onerror = async () => {
      picture.remove();
      const answer = await fetch(picture.src).catch(() => null);
      if (answer?.status === REFUSED)
        frame.parentElement?.append(make("small", { className: "soft" }, explain(await answer.text())));
    };
    frame.append(picture);
  }
  return make("li", { title: name }, frame, make("b"), make("bdi", {}, name), make("small"));
}

/**
 * @param {HTMLElement} tile
 * @param {Item} item
 */
function updateTile(tile, { standing, cause, copyName }) {
  tile.className = standing;
  write(tile.querySelector("b"), t(`standing-${standing}`));
  write(tile.querySelector("small"), standing === "renamed" ? copyName : explain(cause));
}

/**
 * @param {import("./zyre.js").Room} room
 * @param {string} chosen the path of a file
 */
async function openViewer(room, chosen) {
  const position = shown.findIndex(({ path }) => path === chosen);
  const files = shown.map(({ name, kind, path, version }) => ({
    name,
    kind,
    picture: room.address("preview", { path, version, large: true }),
    original: room.address("original", { path, version }),
  }));
  const { view } = await import("./viewer.js").catch(() => Promise.reject(new Error(t("refusal-no-answer"))));
  view(files, position);
}
