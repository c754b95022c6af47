// Prepares photos and films before they leave a phone: see docs/reference/web.md.
import { clean, exif } from "./zyre-metadata.js";

const hasPixels = (file) => /^image\/(?!gif|svg)/.test(file.type);

/** Returns a photo or film in its full size, without the place where it was taken. */
export async function withoutPlace(file) {
  const { file: known, hasPlace } = await clean(file);
  if (known || hasPixels(file)) return known || draw(file);
  if (hasPlace) throw new Error("This browser cannot remove the place from such a file.");
  return file;
}

/** Returns a photo upright, not larger than needed, and without the place where it was taken. */
export async function upright(file, most = 2560) {
  if (!hasPixels(file)) return withoutPlace(file);
  const { file: known, date } = await clean(file);
  return draw(known || file, most, date).catch((error) => known || Promise.reject(error));
}

async function draw(file, most = Infinity, date = "") {
  const picture = new Image();
  picture.src = URL.createObjectURL(file);
  try {
    await picture.decode();
    const { naturalWidth: width, naturalHeight: height } = picture, scale = Math.min(1, most / Math.max(width, height));
    const canvas = Object.assign(document.createElement("canvas"), { width: Math.round(width * scale), height: Math.round(height * scale) });
    canvas.getContext("2d").drawImage(picture, 0, 0, canvas.width, canvas.height);
    const blob = await new Promise((resolve) => canvas.toBlob(resolve, "image/jpeg", 0.88));
    const { type } = blob, { lastModified } = file; // with the time of the photo, its upload can continue later
    const parts = date ? [blob.slice(0, 2), exif({ date }), blob.slice(2)] : [blob];
    return new File(parts, file.name.replace(/\.\w+$/, "") + ".jpg", { type, lastModified });
  } catch {
    throw new Error("This browser cannot remove the place from such a picture. Send it as JPEG.");
  } finally {
    URL.revokeObjectURL(picture.src);
  }
}
