// Lets people select several pictures to save them.
import { find, t } from "./page.js";
import { save } from "./viewer.js";
import { write } from "./zyre-kit.js";

/** Number of pictures above which people are asked first, because a slip of the finger would fill their phone. */
const MANY = 200;

export class Selection {
  isActive = false;
  /** @type {Set<string>} */
  #names = new Set();
  #count = 0;
  #allPhotos;
  #onChange;

  /** @param {() => Promise<import("./zyre-previews.js").Photo[]>} allPhotos @param {() => void} onChange */
  constructor(allPhotos, onChange) {
    this.#allPhotos = allPhotos;
    this.#onChange = onChange;
    find("#select").onclick = () => this.#activate(true);
    find("#select-cancel").onclick = () => this.#activate(false);
    find("#select-all").onclick = () => this.#toggleAll();
    find("#save-selected").onclick = () => this.#save();
    addEventListener("keydown", ({ key }) => key === "Escape" && this.isActive && this.#activate(false));
  }

  /** @param {{name: string}[]} photos @param {number} count of all pictures, also those that are not listed yet */
  update(photos, count) {
    this.#count = count;
    if (this.#names.size) this.#names = new Set(photos.map(({ name }) => name).filter((name) => this.has(name)));
    this.#draw();
  }

  /** @param {string} name */
  has(name) {
    return this.#names.has(name);
  }

  /** @param {string} name */
  toggle(name) {
    if (!this.#names.delete(name)) this.#names.add(name);
    this.#draw();
    this.#onChange();
  }

  async #toggleAll() {
    const photos = await this.#allPhotos();
    this.#names = new Set(this.#names.size < this.#count ? photos.map(({ name }) => name) : []);
    this.#draw();
    this.#onChange();
  }

  /** @param {boolean} isActive */
  #activate(isActive) {
    this.isActive = isActive;
    this.#names.clear();
    this.#draw();
    this.#onChange();
    find(isActive ? "#select-cancel" : "#select").focus({ preventScroll: true });
  }

  #draw() {
    const { size } = this.#names;
    find("#controls").classList.toggle("is-selecting", this.isActive);
    find("#add").hidden = this.isActive;
    find("#selecting").hidden = !this.isActive;
    write(find("#selected"), size ? t("selected", { count: size }) : t("tap-pictures"));
    write(find("#select-all"), size < this.#count ? t("all") : t("none"));
    write(find("#save-selected"), size ? t("save-count", { count: size }) : t("save-pictures"));
  }

  async #save() {
    const photos = (await this.#allPhotos()).filter(({ name }) => !this.#names.size || this.has(name));
    if (photos.length > MANY && !confirm(t("save-many", { count: photos.length }))) return;
    this.#activate(false);
    await save(photos);
  }
}
