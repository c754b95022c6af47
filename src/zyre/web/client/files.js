// Files of a site with a shared folder: see docs/reference/web.md.
import { knownOptions } from "./zyre-arguments.js";
import { random } from "./zyre-connection.js";
import { UPLOAD_OPTIONS } from "./zyre-lists.js";
import { refusal } from "./zyre-refusals.js";
import { ask } from "./zyre-requests.js";
import { send } from "./zyre-upload.js";

export { upright, withoutPlace } from "./zyre-photos.js";

/** Returns the files: [{name, size, time, url}], the oldest first. */
export async function list(room) {
  const files = await ask(room.download);
  return files.map((file) => ({ ...file, url: room.download + encodeURIComponent(file.name) }));
}

// The id of an incomplete upload stays in the browser, so that the file can be chosen again after the page was closed.
const running = new Set();
const remembered = (place, id) => {
  try {
    if (id) localStorage[place] = id;
    else if (id === "") delete localStorage[place];
    return localStorage[place];
  } catch {} // without storage, an upload ends with its page
};

/** Uploads a file, and returns its final name. Continues after interruptions where the last one has stopped, also when
 * the page was closed and the same file is chosen again. */
export async function upload(room, file, options) {
  const { name = file.name, progress = () => {}, keepsTime } = knownOptions("upload", options, UPLOAD_OPTIONS);
  if (/^\.{0,2}$|\//.test(name)) throw refusal("file-name", "A file with this name is not accepted: choose another name."); // it has no address
  const place = `zyre-upload ${file.size} ${file.lastModified} ${name}`;
  const query = keepsTime ? `&time=${file.lastModified / 1000}` : "";
  if (running.has(place)) return send(room, file, name, progress, random(16) + query); // an equal file at the same time
  const known = remembered(place), id = known || random(16);
  running.add(place);
  remembered(place, id);
  try {
    const final = await send(room, file, name, progress, id + query, Boolean(known));
    remembered(place, "");
    return final;
  } finally {
    running.delete(place);
  }
}
