// Justified rows: the pictures of a row have one height, keep their shapes, and together fill the width.

/** @typedef {{ratio: number, day: number | undefined}} Item without a day, it gets no heading */
/** @typedef {{x: number, y: number, width: number, height: number, heading?: {day: number, width: number}}} Box */
/**
 * In pixels. `row` is the ideal height of a row, and `footer` the room below each.
 * @typedef {{width: number, row: number, gap: number, footer: number, heading: {width: number, height: number}}} Sizes
 */
/** @typedef {{day: number | undefined, ratios: number[]}} Run pictures of one day, side by side */

/** Narrower and wider pictures are cropped to these shapes. */
const NARROWEST = 0.5;
const WIDEST = 3;
/** The factors by which a row may be higher or lower than the ideal. */
const MOST_STRETCH = 2.1;
const MOST_SQUEEZE = 1.6;
/** The factor for a row that stays short. */
const SHORT_ROW = 1.25;
/** Short days share a row while they need at most this part of the width. */
const MOST_SHARED = 1.15;
/** How much worse it is to leave a row short than to change its height. */
const COST_OF_SHORT_ROW = 2.5;
/** The room between two days in one row, in gaps. */
const GAPS_BETWEEN_DAYS = 4;

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** @param {Item[]} items @returns {Run[]} */
function daysOf(items) {
  /** @type {Run[]} */
  const days = [];
  for (const { ratio, day } of items) {
    if (!days.length || days[days.length - 1].day !== day) days.push({ day, ratios: [] });
    days[days.length - 1].ratios.push(Math.min(WIDEST, Math.max(NARROWEST, ratio)));
  }
  return days;
}

/**
 * Returns the height of a row, and how bad it looks. Only the last row of a day may stay short.
 * @param {number} stretch the height at which the row is full, divided by the ideal @param {boolean} isLast
 */
function fit(stretch, isLast) {
  const full = Math.log(stretch) ** 2;
  const short = COST_OF_SHORT_ROW * (1 - 1 / stretch) ** 2 * Math.min(1, 3 / stretch);
  const isShort = isLast && stretch > 1 && (short < full || stretch > MOST_STRETCH);
  return isShort ? { scale: Math.min(stretch, SHORT_ROW), cost: short } : { scale: stretch, cost: full };
}

/** Splits a day into the rows with the lowest total cost. @param {Run} run @param {Sizes} sizes @returns {Run[]} */
function rowsOf({ day, ratios }, { width, row, gap }) {
  /** For each number of pictures, the lowest cost, and the start of the last row. */
  const best = [{ cost: 0, start: 0 }];
  for (let end = 1; end <= ratios.length; end++) {
    best[end] = { cost: Infinity, start: end - 1 };
    for (let start = end - 1, total = 0; start >= 0; start--) {
      total += ratios[start];
      const stretch = (width - gap * (end - start - 1)) / total / row;
      if (stretch < 1 / MOST_SQUEEZE && start < end - 1) break;
      const cost = best[start].cost + fit(stretch, end === ratios.length).cost;
      if (cost < best[end].cost) best[end] = { cost, start };
    }
  }
  const rows = [];
  for (let end = ratios.length; end > 0; end = best[end].start) {
    rows.push({ day: best[end].start ? undefined : day, ratios: ratios.slice(best[end].start, end) });
  }
  return rows.reverse();
}

/** Returns the height at which runs fill a row, divided by the ideal. @param {Run[]} runs @param {Sizes} sizes */
function stretchOf(runs, { width, row, gap }) {
  const ratios = runs.flatMap((run) => run.ratios);
  const gaps = ratios.length - runs.length + GAPS_BETWEEN_DAYS * (runs.length - 1);
  return (width - gap * gaps) / sum(ratios) / row;
}

/** Groups the days. A group is one day, or several short ones. @param {Run[]} days @param {Sizes} sizes */
function groupsOf(days, sizes) {
  /** @type {Run[][]} */
  const groups = [];
  for (const day of days) {
    const joined = [...(groups[groups.length - 1] ?? []), day];
    const stretch = stretchOf(joined, sizes);
    const height = sizes.row * fit(stretch, true).scale;
    const fitHeadings = joined.every(({ ratios }) => sum(ratios) * height >= sizes.heading.width);
    if (joined.length > 1 && stretch >= 1 / MOST_SHARED && fitHeadings) groups[groups.length - 1] = joined;
    else groups.push([day]);
  }
  return groups;
}

/** Returns a box for each item, and the height of them all. @param {Item[]} items @param {Sizes} sizes */
export function layOut(items, sizes) {
  /** @type {Box[]} */
  const boxes = [];
  let y = 0;

  /** @param {Run[]} runs @param {boolean} isLast */
  const addRow = (runs, isLast) => {
    const exact = sizes.row * fit(stretchOf(runs, sizes), isLast).scale;
    const height = Math.round(exact);
    let x = 0;
    if (runs[0].day !== undefined) y += Math.round(sizes.heading.height);
    for (const { day, ratios } of runs) {
      const room = runs.length > 1 ? sum(ratios) * exact : sizes.width;
      for (const [index, ratio] of ratios.entries()) {
        const heading = index === 0 && day !== undefined ? { day, width: room } : undefined;
        boxes.push({ x: Math.round(x), y, width: Math.round(x + ratio * exact) - Math.round(x), height, heading });
        x += ratio * exact + sizes.gap;
      }
      x += (GAPS_BETWEEN_DAYS - 1) * sizes.gap;
    }
    y += height + sizes.gap + Math.round(sizes.footer);
  };

  for (const group of groupsOf(daysOf(items), sizes)) {
    const rows = group.length > 1 ? [group] : rowsOf(group[0], sizes).map((run) => [run]);
    for (const [index, runs] of rows.entries()) addRow(runs, index === rows.length - 1);
  }
  return { boxes, height: y };
}
