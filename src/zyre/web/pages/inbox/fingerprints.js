// Shows that this phone has a file, without sending it; see fingerprints.py. Only a returning phone loads this.

const BLOCK = 1 << 16;
/** The table of CRC-32, as in zlib. */
const TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let rest = byte;
  for (let bit = 0; bit < 8; bit++) rest = (rest >>> 1) ^ (rest & 1 ? 0xedb88320 : 0);
  return rest;
});

/** @param {Blob} block */
async function checksumOf(block) {
  const bytes = new Uint8Array(await block.arrayBuffer());
  return ~bytes.reduce((sum, byte) => (sum >>> 8) ^ TABLE[(sum ^ byte) & 255], -1) >>> 0;
}

/** @param {Blob[]} files */
export async function fingerprintsOf(files) {
  const fingerprints = [];
  for (const file of files) {
    const starts = [0, Math.floor(file.size / 2), Math.max(0, file.size - BLOCK)];
    const sums = Promise.all(starts.map((start) => checksumOf(file.slice(start, start + BLOCK))));
    fingerprints.push([file.size, ...(await sums.catch(() => []))].join(" ")); // the upload names an unreadable file
  }
  return fingerprints;
}
