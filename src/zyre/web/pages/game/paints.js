// Each player has a seat, and each seat a paint: a colour and a shape. Either one tells the first players apart.

/** @typedef {import("./rules.js").GameRoom} GameRoom */

/** They differ with each kind of colour blindness, and from an empty field. The clearest ones come first. */
const COLORS = [
  { color: "#0072b2", ink: "#fff" },
  { color: "#e69f00", ink: "#000" },
  { color: "#994400", ink: "#fff" },
  { color: "#22bbff", ink: "#000" },
  { color: "#660077", ink: "#fff" },
  { color: "#99ff66", ink: "#000" },
  { color: "#998877", ink: "#000" },
];
/** One more than the colours, so that 56 seats have different pairs. */
const SHAPES = [
  "circle-filled",
  "triangle-filled",
  "square-filled",
  "plus",
  "star-filled",
  "diamond-filled",
  "heart-filled",
  "x",
];

/** @param {number} seat */
export const paintOf = (seat) => ({ ...COLORS[seat % COLORS.length], shape: SHAPES[seat % SHAPES.length] });

/**
 * Gives an element the paint of a player, or none. A player without a seat has only a colour.
 * @param {HTMLElement} element
 * @param {{ seat?: number, color?: string }} [player]
 */
export function showPaint(element, { seat, color = "" } = {}) {
  const paint = seat === undefined ? { color, ink: "#fff", shape: "" } : paintOf(seat);
  Object.assign(element.style, { background: paint.color, color: paint.ink });
  element.dataset.shape = paint.shape;
  if (paint.shape) element.dataset.icon = paint.shape;
  else delete element.dataset.icon;
}

/**
 * Keeps the own seat, or takes the first free one. Of two players that take one at the same time, the later gives way.
 * @param {GameRoom} room
 * @param {import("./rules.js").Owner[]} owners Players with fields on the board keep their seats, also while away.
 */
export function keepSeat(room, owners) {
  const people = room.people.data;
  const place = people.findIndex(({ uuid }) => uuid === room.uuid);
  if (place < 0) return;
  const absent = owners.filter((owner) => !people.some(({ uuid }) => uuid === owner.uuid));
  const shown = room.me.seat;
  if (shown !== undefined && !people.slice(0, place).some(({ seat }) => seat === shown)) return;
  const taken = new Set([...people, ...absent].filter(({ uuid }) => uuid !== room.uuid).map(({ seat }) => seat));
  let seat = owners.find(({ uuid }) => uuid === room.uuid)?.seat ?? 0;
  while (taken.has(seat)) seat += 1;
  room.show({ seat });
}
