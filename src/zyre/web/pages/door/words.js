// The answer of the call "about", and the sentences that follow from it.
import { format, t } from "./page.js";

/**
 * @typedef {{id: string, address: string}} Device
 * @typedef {{id: string, name: string, time: string, said: string}} Entry
 * @typedef {"online" | "ended" | "removed" | "interrupted"} Status
 * @typedef {Entry & {status: Status, left: number, code: string, devices: Device[]}} Access
 * @typedef {Entry & {isRemoved?: boolean, isInterrupted?: boolean}} Visit
 * @typedef {{kind: "list" | "command", own: Visit | null, guests: Visit[]}} PlainDoor
 * @typedef {PlainDoor | InternetDoor} Door
 * @typedef {{icon: string, title: string, detail: string, said?: string}} Outcome
 */

/**
 * @typedef {object} InternetDoor
 * @property {"internet"} kind
 * @property {Access | null} own
 * @property {Access[]} guests
 * @property {string} device The MAC address of this device; empty outside the network for guests.
 * @property {{seconds: number, devices: number}} terms
 * @property {string} shortUrl
 * @property {string | null} obstacle
 * @property {boolean} [isStale] Set by the page while the program does not answer.
 */

const MINUTE = 60;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** @param {Access} access */
const endText = ({ left }) => format.date(Date.now() + 1000 * left);

/** @param {number} seconds */
function durationText(seconds) {
  if (seconds > 3 * DAY) return format.unit(Math.round(seconds / DAY), "day");
  if (seconds < MINUTE) return format.unit(Math.ceil(seconds), "second");
  const total = Math.round(seconds / MINUTE);
  const hours = format.unit(Math.floor(total / 60), "hour");
  const minutes = format.unit(total % 60, "minute");
  if (total < 60) return minutes;
  return total % 60 ? t("duration", { hours, minutes }) : hours;
}

/**
 * Says what a tap does.
 * @param {Door} door
 */
export function offerText(door) {
  if (door.kind === "list") return t("offer-list");
  if (door.kind !== "internet" || door.obstacle) return "";
  return t("offer-internet", { duration: durationText(door.terms.seconds) });
}

/**
 * Describes a guest for the host.
 * @param {Access} access
 */
export function accessText(access) {
  const status = t(`status-${access.status}`, { time: endText(access) });
  const addresses = access.devices.map(({ address }) => address);
  return `${status} · ${t("devices", { count: addresses.length })}: ${addresses.join(", ")}`;
}

/**
 * Describes a guest of a door without Internet for the host.
 * @param {Visit} visit
 */
export function visitText({ time, isRemoved, isInterrupted }) {
  if (isRemoved) return t("status-removed");
  return isInterrupted ? t("status-interrupted") : format.date(time);
}

const unfinished = () => ({ icon: "triangle-alert", title: t("unfinished"), detail: t("unfinished-detail") });

/**
 * Returns the card that takes the place of the form, or null if this device may tap.
 * @param {Door} door
 * @returns {Outcome | null}
 */
export function outcomeOf(door) {
  if (door.kind === "internet") return internetOutcome(door);
  if (!door.own) return null;
  const { said, time, isRemoved, isInterrupted } = door.own;
  if (isRemoved) return { icon: "ban", title: t("no-access"), detail: t("removed-detail") };
  if (isInterrupted) return unfinished();
  if (door.kind === "list") {
    return { icon: "clipboard-list", title: t("listed"), detail: t("listed-detail", { time: format.date(time) }) };
  }
  return { icon: "circle-check", title: t("in"), said, detail: t("in-detail", { time: format.date(time) }) };
}

/**
 * @param {InternetDoor} door
 * @returns {Outcome | null}
 */
function internetOutcome({ own, device, obstacle, isStale }) {
  if (!device) return { icon: "wifi", title: t("outside"), detail: t("outside-detail") };
  if (!own) return null;
  if (own.status === "removed") return { icon: "ban", title: t("removed"), detail: t("removed-detail") };
  if (own.status === "interrupted") return unfinished();
  if (own.status === "ended") return { icon: "hourglass", title: t("ended"), detail: t("ended-detail") };
  const detail = t("online-detail", { duration: durationText(own.left), time: endText(own) });
  if (isStale) {
    const latest = t("silent-detail", { time: endText(own) });
    return { icon: "triangle-alert", title: t("silent"), said: own.said, detail: latest };
  }
  if (obstacle) return { icon: "triangle-alert", title: t("interrupted"), said: own.said, detail };
  return { icon: "circle-check", title: t("online"), said: own.said, detail };
}
