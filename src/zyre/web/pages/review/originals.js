// The dialog in which people keep the originals of changed photos, or move them to the trash.
import { find, t } from "./page.js";
import { actsOn, trying, write } from "./zyre-kit.js";

/** @param {import("./zyre.js").Room} room @param {import("./zyre.js").State<Record<string, any>>} state */
export function offerOriginals(room, state) {
  const dialog = find("#confirming");
  let openings = 0;
  const draw = () => {
    const count = Object.values(state.data).filter((marks) => marks.hasOriginal).length;
    find("#waiting").hidden = !count;
    write(find("#waiting"), t("keep-or-delete", { count }));
    write(find("#confirm"), t("delete-originals", { count }));
    write(find("#summary"), t("summary", { count }));
    actsOn(find("#confirm"), `${openings} ${count}`);
    actsOn(find("#later"), ""); // a double tap on it must not reach the stars behind the dialog
  };
  find("#waiting").onclick = () => {
    openings++;
    draw();
    dialog.showModal();
  };
  find("#later").onclick = () => dialog.close();
  find("#confirm").onclick = trying(() => {
    dialog.close();
    return room.call("confirm");
  });
  state.subscribe(draw);
  addEventListener("zyre-language", draw);
}
