// room.files: the list of the shared folder.
import { knownOptions } from "./zyre-arguments.js";
import { makeStore, Mirror, RoomError } from "./zyre-store.js";
import { freeze, inAddress } from "./zyre-values.js";

export const UPLOAD_OPTIONS = ["name", "progress", "keepsTime"];

const compare = (one, other) => (one > other) - (one < other);

export function openFiles(context) {
  const { room, link, onChange } = context, files = new Map();
  const list = () => [...files.values()].sort((one, other) => one.time - other.time || compare(one.name, other.name));
  const changeOf = (key) => ({ key, value: files.get(key) });
  const [store, touch] = makeStore(list, () => store.data.map(({ name }) => changeOf(name)), onChange);

  const apply = (items, isWhole) => {
    const changed = new Set(isWhole ? files.keys() : []), place = new URL(room.places.files, link.url.replace("ws", "http"));
    if (isWhole) files.clear();
    for (const [name, file] of items) {
      changed.add(name);
      if (file) files.set(name, freeze({ id: name, ...file, url: place + inAddress(name) }));
      else files.delete(name);
    }
    touch([...changed].map(changeOf));
  };

  const uploads = import("./files.js"); // now, because its server may die before the first upload
  const mirror = new Mirror(context, "files", apply), loaded = mirror.loaded.then(() => store);
  if (link.ending) mirror.cancel(link.ending);
  mirror.loaded.catch(() => link.ending && loaded.catch(() => {})); // there may be no caller that waits
  return Object.assign(store, {
    loaded,
    async add(file, given) {
      const options = knownOptions("room.files.add", given, UPLOAD_OPTIONS);
      await loaded;
      if (!room.upload) throw new RoomError("rights", "This link is read-only.");
      return (await uploads).upload(room, file, options);
    },
  });
}
