// The host's list of guests, and a guest's list of devices.
import { each, find, make, t } from "./page.js";
import { accessText, visitText } from "./words.js";
import { actsOn, write } from "./zyre-kit.js";

/**
 * @typedef {(call: string, id: string) => unknown} Act
 * @typedef {{id: string, name: string, detail: string, action?: {label: string, call: string}}} Row
 */

/** The name that the list and the host's command get for a guest that has typed none. */
const NO_NAME = "guest";
const REMOVE = { label: "remove", call: "remove" };
const RESTORE = { label: "restore", call: "restore" };
const REMOVE_DEVICE = { label: "remove", call: "remove_device" };

function makeRow() {
  const parts = { name: make("bdi"), detail: make("div", { className: "soft" }), button: make("button") };
  return Object.assign(make("li", {}, make("div", {}, parts.name, parts.detail), parts.button), { parts });
}

/**
 * @param {Element} list
 * @param {Row[]} rows
 * @param {Act} act
 */
function showRows(list, rows, act) {
  each(list, rows, makeRow, ({ parts }, { id, name, detail, action }) => {
    write(parts.name, name === NO_NAME ? t("unnamed") : name);
    write(parts.detail, detail);
    parts.button.hidden = !action;
    if (!action) return;
    write(parts.button, t(action.label));
    parts.button.dataset.subject = `${action.call} ${id}`;
    parts.button.onclick = () => act(action.call, id);
  });
}

/** Lets each button of the lists ignore taps for a moment if it has changed or moved. Call this after drawing. */
export function settleButtons() {
  for (const button of find("#door").querySelectorAll("li button")) {
    actsOn(button, `${button.dataset.subject} ${button.offsetTop}`);
  }
}

/**
 * @param {import("./words.js").Door} door
 * @param {Act} act
 */
export function showGuests(door, act) {
  write(find("#host h2"), t("guests", { count: door.guests.length }));
  // New guests come last, so that no button moves under the host's finger.
  if (door.kind !== "internet") {
    const rows = door.guests.map((guest) => ({
      id: guest.id,
      name: guest.name,
      detail: visitText(guest),
      action: guest.isRemoved || guest.isInterrupted ? RESTORE : REMOVE,
    }));
    showRows(find("#host ol"), rows, act);
    return;
  }
  const rows = door.guests.map((guest) => ({
    id: guest.id,
    name: guest.name,
    detail: accessText(guest),
    action: guest.status === "online" ? REMOVE : RESTORE,
  }));
  showRows(find("#host ol"), rows, act);
}

/**
 * @param {import("./words.js").InternetDoor} door
 * @param {Act} act
 */
export function showDevices({ own, device, terms }, act) {
  find("#devices").hidden = own?.status !== "online" || terms.devices === 1;
  if (!own) return;
  write(find("#own-code"), `${own.code.slice(0, 3)} ${own.code.slice(3)}`);
  write(find("#device-count"), t("devices-used", { used: own.devices.length, count: terms.devices }));
  const rows = own.devices.map(({ id, address }, index) => ({
    id,
    name: id === device ? t("this-device") : t("device", { number: index + 1 }),
    detail: address,
    action: index > 0 ? REMOVE_DEVICE : undefined,
  }));
  showRows(find("#devices ul"), rows, act);
}
