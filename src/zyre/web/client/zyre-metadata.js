// Removes the place from photos and films, and all else that is not needed to show them.

const text = (bytes, from, to) => String.fromCharCode(...bytes.subarray(from, to));
const ascii = (text) => [...text].map((char) => char.charCodeAt(0));
const zeros = (size) => new Uint8Array(size);

/** Returns a photo or film without the place where it was taken, and the date of a photo in JPEG, which it keeps.
 * Returns no file if its format is not known, but whether it seems to have a place. */
export async function clean(file) {
  const begin = new Uint8Array(await file.slice(0, 12).arrayBuffer()), about = {};
  const read = async (format) => format(new Uint8Array(await file.arrayBuffer()), about);
  let parts;
  if (text(begin, 4, 11) === "ftypcrx") return { hasPlace: true }; // a raw file, which needs its notes
  if (begin[0] === 0xff && begin[1] === 0xd8) parts = await read(jpeg);
  else if (text(begin, 1, 4) === "PNG") parts = await read(png);
  else if (text(begin, 0, 4) === "GIF8") parts = await read(gif);
  else if (text(begin, 8, 12) === "WEBP") parts = await read(webp);
  else if (text(begin, 4, 8) === "ftyp" || ((file.type === "video/quicktime" || !begin[0]) && SHOWS.test(text(begin, 4, 8)))) parts = await film(file);
  else return { hasPlace: await mayHavePlace(file) };
  return { ...about, file: new File(parts, file.name, { type: file.type, lastModified: file.lastModified }) };
}

// -- Other files are only searched, with the patterns of zyre/web/files/media/place_removal ----------------------------

const SIDECAR = /\.(xmp|xml|json|ya?ml|aae|plist|pp3|dop|on1|mie|exv|modd|gpx|km[lz]|geojson|tcx|fit|nmea|gps|srt|vtt|ass)$/i;
const OPAQUE = /^(PK\x03\x04|\x1f\x8b\x08|7z\xbc\xaf|Rar!|BZh\d|\xfd7zXZ|\x28\xb5\x2f\xfd|\xd0\xcf\x11\xe0|SQLite f|.{257}ustar|.{8}\.FIT|II[*+U]\0|MM\0[*+]|IIR[OS]|MMOR|FUJIFILM|8BPS|\0MRM|FOVb|\0\0\0\x0c(JXL |jP  ))/s;
const IN_FRAMES = /Exif\0\0(II.{1,999}?\x25\x88\x04\0|MM.{1,999}?\x88\x25\0\x04)|MDPM.{1,400}?\xb1[NS]\0|freeGPS /s;
const HIDDEN = /8BIM\x04\x04|\x05\x04KLVA|strh....(txts|dats)|;base64,|\/9j\/4|\/DCTDecode/s;
const PLACE = [
  /latitude|longt?itude|coordinates|gpsposition|<trkpt |freegps|\$g[pn](rmc|gga)/i,
  /\blocation(?![ a-z.,])|\bcity("?: |":"|=["']|>\w{3})|\x45\xa3.\w*(location|city|gps)/is,
  /[+-]\d{2,6}\.\d{1,20}[+-]\d{1,7}\.\d/,
  /\d\.\d{4,20}(\xc2?\xb0)? ?[NS]?[,;/ \t]{1,3}[-+EW]?\d{1,3}\.\d{4}/,
  /(\d,\d\d?|\d{2})\.\d{3,20}[ ,]?[NSEW]\b/,
  /\d(\xc2?\xb0| deg) ?\d\d?('|\xe2\x80\xb2) ?\d[\d.]{0,20}("|''|\xe2\x80\xb3)/,
  /(^|[^\d.])\d{1,3}[.,]\d{4,20}(?!,\d+,)(%2[Cc0]|[^\d\0-\x08<>]){1,24}\d{1,3}[.,]\d{4,}/,
  /\d(\xc2?[\xb0\xba]|%C2%B0) ?\d\d?([.,]\d{3,}|('|%27|\xe2\x80[\x99\xb2]) ?\d\d[\d.,]*)/,
  /\b(lat|lng|long?|gps)["':=( ]{1,4}[-+NSEW]?\d{1,3}\.\d\d/i,
];
const END = 1 << 20; // bytes that are searched at each end
const CANNOT = "This browser cannot remove the place from such a film.";

const mentionsPlace = (letters) => PLACE.some((pattern) => pattern.test(letters.replaceAll("\0", "")));

async function lettersOf(blob) {
  const bytes = new Uint8Array(await blob.arrayBuffer());
  let letters = "";
  for (let at = 0; at < bytes.length; at += 8192) letters += text(bytes, at, at + 8192);
  return letters;
}

async function mayHavePlace(file) {
  const ends = await lettersOf(new Blob([file.slice(0, END), file.slice(Math.max(END, file.size - END))]));
  return SIDECAR.test(file.name) || [OPAQUE, IN_FRAMES, HIDDEN].some((pattern) => pattern.test(ends)) || mentionsPlace(ends);
}

// -- JPEG: segments, each with a marker and a size; then the picture up to the marker "end" ---------------------------

const SHOWS_COLOURS = { 0xe0: "JFIF", 0xe2: "ICC_PROFILE", 0xee: "Adobe" }; // the other application segments are notes

function jpeg(bytes, about) {
  const parts = [bytes.subarray(0, 2)];
  let at = 2;
  while (at < bytes.length) {
    const begin = at, marker = bytes[at + 1];
    if (bytes[at] !== 0xff || marker === 0xff) { // a fill byte
      at++;
      continue;
    }
    if (marker === 0xd9) return [...parts, bytes.subarray(at, at + 2)];
    at += 2 + (bytes[at + 2] << 8) + bytes[at + 3];
    const isNote = marker === 0xfe || (marker >= 0xe0 && marker <= 0xef);
    while (marker === 0xda && at < bytes.length && !(bytes[at] === 0xff && bytes[at + 1] && (bytes[at + 1] & 0xf8) !== 0xd0)) at++;
    if (text(bytes, begin + 4, begin + 8) === "Exif") {
      Object.assign(about, readExif(bytes.subarray(begin + 10, at)));
      parts.push(exif(about));
    }
    else if (!isNote || text(bytes, begin + 4, begin + 16).startsWith(SHOWS_COLOURS[marker] ?? "?")) parts.push(bytes.subarray(begin, at));
  }
  return parts; // it ends too early
}

const ORIENTATION = 0x112, CHANGED = 0x132, MORE = 0x8769, TAKEN = 0x9003;

/** Returns the orientation and the date in the Exif data of a photo. */
function readExif(bytes) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length), isLittle = bytes[0] === 0x49, found = {};
  const read = (at) => {
    for (let count = view.getUint16(at, isLittle); count--; ) {
      const entry = at + 2 + 12 * count, tag = view.getUint16(entry, isLittle), value = view.getUint32(entry + 8, isLittle);
      if (tag === ORIENTATION) found.orientation = view.getUint16(entry + 8, isLittle);
      if (tag === CHANGED || tag === TAKEN) found[tag] = text(bytes, value, value + 19);
      if (tag === MORE && !found.isInner) (found.isInner = true), read(value);
    }
  };
  try {
    read(view.getUint32(4, isLittle));
  } catch {} // damaged data: the values before it count
  const date = found[TAKEN] || found[CHANGED];
  return { orientation: found.orientation || 1, date: /^[\d: ]{19}$/.test(date) ? date : "" };
}

/** Returns a segment for a JPEG file that has only an orientation and a date. */
export function exif({ orientation = 1, date = "" }) {
  const size = date ? 76 : 26, bytes = zeros(10 + size), view = new DataView(bytes.buffer);
  const entry = (at, tag, kind, count, value) => {
    view.setUint16(at, tag), view.setUint16(at + 2, kind), view.setUint32(at + 4, count), view.setUint32(at + 8, value);
  };
  bytes.set([0xff, 0xe1, 0, 8 + size, 0x45, 0x78, 0x69, 0x66, 0, 0, 0x4d, 0x4d, 0, 42, 0, 0, 0, 8]);
  const head = 10; // positions count from here
  view.setUint16(head + 8, date ? 2 : 1);
  entry(head + 10, ORIENTATION, 3, 1, orientation << 16);
  if (date) {
    entry(head + 22, MORE, 4, 1, 38);
    view.setUint16(head + 38, 1);
    entry(head + 40, TAKEN, 2, 20, 56);
    bytes.set(ascii(date), head + 56);
  }
  return bytes;
}

// -- PNG: chunks, each with a size, a name and a checksum -------------------------------------------------------------

const SHOWS_PNG = /^[A-Z]|tRNS|gAMA|cHRM|sRGB|iCCP|cICP|mDC[Vv]|cLL[Ii]|sBIT|bKGD|pHYs|acTL|fcTL|fdAT/;

function png(bytes) {
  const parts = [bytes.subarray(0, 8)], view = new DataView(bytes.buffer);
  for (let at = 8, name = ""; name !== "IEND" && at + 12 <= bytes.length; ) {
    const begin = at;
    name = text(bytes, at + 4, at + 8);
    at += 12 + view.getUint32(at);
    if (SHOWS_PNG.test(name)) parts.push(bytes.subarray(begin, at));
  }
  return parts;
}

// -- GIF: the picture, and extensions with a label ----------------------------------------------------------------------

function gif(bytes) {
  const colours = (flags) => (flags & 0x80 ? 6 << (flags & 7) : 0);
  let at = 13 + colours(bytes[10]);
  const parts = [bytes.subarray(0, at)];
  while (at < bytes.length) {
    const begin = at, isPicture = bytes[at] === 0x2c, label = bytes[at + 1];
    if (bytes[at] === 0x3b) return [...parts, bytes.subarray(at, at + 1)];
    at += isPicture ? 11 + colours(bytes[at + 9]) : 2;
    while (bytes[at]) at += bytes[at] + 1;
    at++;
    const isMotion = label === 0xf9 || text(bytes, begin + 3, begin + 11) === "NETSCAPE";
    if (isPicture || isMotion) parts.push(bytes.subarray(begin, at));
  }
  return parts;
}

// -- WebP: chunks, each with a name and a size ----------------------------------------------------------------------------

function webp(bytes) {
  const view = new DataView(bytes.buffer), end = Math.min(bytes.length, 8 + view.getUint32(4, true));
  for (let at = 12, size; at + 8 <= end; at += 8 + size + (size & 1)) {
    const name = text(bytes, at, at + 4);
    size = view.getUint32(at + 4, true);
    if (name === "VP8X") bytes[at + 8] &= ~0x0c; // "has Exif", "has XMP"
    else if (!/VP8|ALPH|ANI|ANMF|ICCP/.test(name)) bytes.set(ascii("JUNK"), at), bytes.fill(0, at + 8, at + 8 + size);
  }
  return [bytes.subarray(0, end)];
}

// -- HEIC, AVIF, MP4 and MOV: boxes, each with a size and a name. They refer to positions in the file, so notes are
// overwritten with zeros, not removed. A film can be larger than the memory, so only the notes are read.

const SHOWS = /^(ftyp|mdat|moov|meta|moof|mfra|sidx|styp|free|skip|wide)$/;

async function film(file) {
  const notes = []; // pairs of positions: from, to
  const outer = new Set();
  let tables, hasOtherTrack; // the boxes of the present track, by name
  const walk = async (at, end, isOuter) => {
    while (at < end) {
      const view = new DataView(await file.slice(at, at + 16).arrayBuffer());
      const isLong = view.byteLength === 16 && view.getUint32(0) === 1;
      const size = view.byteLength < 8 ? 0 : isLong ? Number(view.getBigUint64(8)) : view.getUint32(0) || end - at;
      const name = size && text(new Uint8Array(view.buffer), 4, 8), inner = at + (isLong ? 16 : 8), next = at + size;
      if (isOuter && (next <= end || name === "mdat")) outer.add(name);
      if (size < 8 || (next > end && name !== "mdat")) return notes.push([at, end]); // not readable
      if (name === "moof" && hasOtherTrack) throw new Error(CANNOT);
      if (name === "trak") {
        tables = {};
        await walk(inner, next);
        if (await mayBeRoute(tables)) {
          hasOtherTrack = true;
          for (const chunk of await route(file, tables)) notes.push(chunk);
        }
      }
      else if (/moov|mdia|minf|stbl/.test(name)) await walk(inner, next);
      else if (tables && /hdlr|sts[dcz]|stco|co64/.test(name)) tables[name] ??= file.slice(inner, next);
      else if (name === "gps ") { // cameras in cars list the positions of their records
        const list = await numbersOf(file.slice(inner + 8, next));
        for (let row = 0; row + 1 < list.length; row += 2) {
          if ((await file.slice(list[row] + 4, list[row] + 8).text()) === "free") notes.push([list[row] + 8, list[row] + list[row + 1]]);
        }
      }
      else if (/free|skip/.test(name)) notes.push([inner, next]); // editors leave former notes there
      else if (name === "meta" && isOuter) notes.push(...pictureNotes(await file.slice(inner, next).arrayBuffer(), inner));
      else if (isOuter ? !SHOWS.test(name) : /^(udta|meta|uuid)$/.test(name)) notes.push([at + 4, at + 8, "free"], [inner, next]);
      at = next;
    }
  };
  await walk(0, file.size, true);
  if (outer.has("mdat") && !outer.has("moov") && !outer.has("meta")) throw new Error(CANNOT);
  const parts = [];
  let at = 0;
  for (const [from, to, name] of notes.sort(([one], [other]) => one - other)) {
    const end = Math.min(to, file.size);
    if (end <= at) continue;
    parts.push(file.slice(at, from), name || zeros(end - Math.max(at, from)));
    at = end;
  }
  parts.push(file.slice(at));
  if (IN_FRAMES.test(await lettersOf(new Blob(parts).slice(0, END)))) throw new Error(CANNOT);
  return parts;
}

async function numbersOf(blob = new Blob()) {
  const view = new DataView(await blob.arrayBuffer());
  return Array.from({ length: view.byteLength >> 2 }, (_, index) => view.getUint32(4 * index));
}

/** Whether a track is neither picture nor sound, nor one without a place that a Live Photo or motion photo needs. */
async function mayBeRoute({ hdlr, stsd = new Blob() }) {
  if (!hdlr || /vide|soun|tmcd|pict|auxv/.test(await hdlr.slice(8, 12).text())) return false;
  const codec = await lettersOf(stsd);
  return !/mebx|application\/(microvideo|motionphoto)/.test(codec) || /location|gps/i.test(codec);
}

/** Returns where such a track has its samples. Subtitles without a place stay. */
async function route(file, tables) {
  const [short, long, runs, sizes] = await Promise.all(["stco", "co64", "stsc", "stsz"].map((name) => numbersOf(tables[name])));
  const starts = short.slice(2), chunks = [];
  for (let at = 2; at < long.length; at += 2) starts.push(long[at] * 2 ** 32 + long[at + 1]);
  if (starts.length && !(sizes.length && runs.length)) throw new Error(CANNOT);
  let run = 2, sample = 3;
  for (const start of starts) {
    if (runs[run + 3] === chunks.length + 1) run += 3;
    const count = runs[run + 1];
    chunks.push([start, start + (sizes[1] * count || sizes.slice(sample, (sample += count)).reduce((sum, size) => sum + size, 0))]);
  }
  const isText = /text|sbtl|subt|clcp|subp/.test(await tables.hdlr.slice(8, 12).text());
  return isText && !mentionsPlace(await lettersOf(new Blob(chunks.map((chunk) => file.slice(...chunk))))) ? [] : chunks;
}

// The beginning of Exif data without fields. Some programs refuse a picture that has only zeros there.
const EMPTY_EXIF = "\0\0\0\0MM\0*\0\0\0\x08";

/** Returns where a HEIC or AVIF picture has its Exif data and other notes. ``start`` is the position of ``buffer``. */
function pictureNotes(buffer, start) {
  const view = new DataView(buffer), bytes = new Uint8Array(buffer), boxes = {}, notes = [];
  try {
    for (let at = 4; at + 8 <= bytes.length; at += view.getUint32(at) || bytes.length) boxes[text(bytes, at + 4, at + 8)] = at + 8;
    if (!boxes.iinf || !boxes.iloc) throw boxes;
    let at = boxes.iinf + 4;
    const items = new Map(), isWide = bytes[boxes.iinf] > 0;
    let count = isWide ? view.getUint32(at) : view.getUint16(at);
    for (at += isWide ? 4 : 2; count--; at += view.getUint32(at)) { // "infe": size, name, version, id, protection, type
      const hasLongId = bytes[at + 8] > 2, type = at + (hasLongId ? 18 : 16);
      const kind = text(bytes, type, type + 4);
      if (/Exif|mime|uri |jumb/.test(kind)) items.set(hasLongId ? view.getUint32(at + 12) : view.getUint16(at + 12), kind);
    }
    const version = bytes[boxes.iloc], sizes = view.getUint16(boxes.iloc + 4);
    at = boxes.iloc + 6;
    const read = (size) => {
      let value = 0;
      while (size--) value = value * 256 + bytes[at++];
      return value;
    };
    for (let count = read(version < 2 ? 2 : 4); count--; ) {
      const id = read(version < 2 ? 2 : 4), method = version ? read(2) & 15 : 0;
      read(2);
      const base = read((sizes >> 4) & 15) + (method === 1 ? start + boxes.idat : 0);
      for (let extents = read(2); extents--; ) {
        if (version) read(sizes & 15);
        const from = base + read(sizes >> 12), size = read((sizes >> 8) & 15);
        if (items.get(id) === "Exif" && size >= EMPTY_EXIF.length) notes.push([from, from + EMPTY_EXIF.length, EMPTY_EXIF]);
        if (items.has(id)) notes.push([from, from + size]);
      }
    }
    return notes;
  } catch {
    return [[start, start + bytes.length]]; // not readable
  }
}
