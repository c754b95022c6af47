// The dialog in which people keep or delete the originals of changed and deleted photos.
import { find, t } from "./page.js";
import { trying, write } from "./zyre-kit.js";

/** @param {import("./zyre.js").Room} room @param {import("./zyre.js").State<Record<string, any>>} state */
export function offerOriginals(room, state) {
  const dialog = find("#confirming");
  find("#waiting").onclick = () => dialog.showModal();
  find("#later").onclick = () => dialog.close();
  for (const call of ["confirm", "restore"]) {
    find(`#${call}`).onclick = trying(() => {
      dialog.close();
      return room.call(call);
    });
  }
  const draw = () => {
    const { data } = state;
    const edited = Object.values(data).filter((marks) => marks.hasOriginal).length;
    const deleted = data["/deleted"] ?? 0;
    const count = edited + deleted;
    find("#waiting").hidden = !edited && !deleted;
    find("#restore").hidden = !deleted;
    write(find("#waiting"), t("keep-or-delete", { count }));
    write(find("#confirm"), t("delete-originals", { count }));
    write(find("#summary"), t("summary", { count: edited, deleted }));
  };
  state.subscribe(draw);
  addEventListener("zyre-language", draw);
}
