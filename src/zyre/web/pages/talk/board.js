// The leaderboard between quizzes, and the podium after the last one.
import { find, format, make, t } from "./page.js";

/** @typedef {{ number: number, name: string, total: number, rank: number }} Standing */
/** @typedef {Standing & { gain: number }} Leader */

const PODIUM_PLACES = 3;
const CONFETTI = 36;

document.head.append(make("link", { rel: "stylesheet", href: "board.css" }));

let shown = "";

/** @param {Standing} player */
const nameOf = ({ name, number }) => make("bdi", {}, name || t("player", { number }));

/** @param {Leader[]} best @param {Standing} [own] */
function ranking(best, own) {
  const before = [...best].sort((one, other) => other.total - other.gain - (one.total - one.gain));
  const rows = best.map((player, place) =>
    make(
      "li",
      {
        class: { own: player.number === own?.number },
        style: { "--moved": `${before.indexOf(player) - place}`, "--part": `${player.total / (best[0].total || 1)}` },
      },
      make("span", { className: "rank" }, format.number(player.rank)),
      nameOf(player),
      make("small", {}, player.gain ? format.number(player.gain, { signDisplay: "always" }) : ""),
      make("b", {}, format.number(player.total)),
    ),
  );
  return make("ol", { className: "ranking" }, rows);
}

/** @param {Leader[]} best @param {Standing} [own] */
function podium(best, own) {
  const columns = best
    .slice(0, PODIUM_PLACES)
    .map((player) =>
      make(
        "li",
        { class: { own: player.number === own?.number }, "data-rank": player.rank },
        nameOf(player),
        make(
          "div",
          {},
          make("span", { className: "rank" }, format.number(player.rank)),
          make("b", {}, t("points", { count: player.total })),
        ),
      ),
    );
  return make("ol", { className: "podium" }, columns);
}

function confetti() {
  const piece = () => make("i", { style: { left: `${100 * Math.random()}%`, "--luck": `${Math.random()}` } });
  return make("div", { className: "confetti" }, Array.from({ length: CONFETTI }, piece));
}

/** @param {Standing} own @param {number} players */
const standing = (own, players) =>
  make(
    "p",
    { className: "standing" },
    nameOf(own),
    make("strong", {}, t("place", { rank: format.number(own.rank), players: format.number(players) })),
    make("span", {}, t("points", { count: own.total })),
  );

/**
 * @param {"ranking" | "podium" | undefined} view
 * @param {{ best: Leader[], count: number } | undefined} leaders
 * @param {Standing} [own]
 */
export function drawBoard(view, leaders, own) {
  const key = JSON.stringify(view && leaders ? [view, leaders, own, format.language] : null);
  if (key === shown) return;
  shown = key;
  find("#board").hidden = !find("#content").classList.toggle("has-board", Boolean(view && leaders));
  if (!view || !leaders) return find("#board").replaceChildren();
  const isPodium = view === "podium";
  find("#board").replaceChildren(
    make("h2", {}, isPodium ? t("podium") : t("ranking")),
    ...(isPodium ? [podium(leaders.best, own), confetti()] : [ranking(leaders.best, own)]),
    ...(own?.rank ? [standing(own, leaders.count)] : []),
  );
}
