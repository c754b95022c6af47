// The form in which the speaker types a question for the current slide.
import { each, explain, find, make, t } from "./page.js";

const SCALE = ["1", "2", "3", "4", "5"];

const hasChoices = () => ["one", "several"].includes(find("#kind").value);

function options() {
  if (!hasChoices()) return find("#kind").value === "scale" ? SCALE : [];
  /** @type {string[]} */
  const lines = find("#options").value.split("\n");
  const typed = [...new Set(lines.map((line) => line.trim()).filter(Boolean))];
  return typed.length ? typed : t("yes-no").split("\n");
}

function drawChoices() {
  find("#choices").hidden = !hasChoices();
  find("#timing").hidden = !find("#right :checked");
  each(find("#right"), hasChoices() ? options() : [], (option) =>
    make("label", {}, make("input", { type: "checkbox", name: "right", value: option }), make("bdi", {}, option)),
  );
}

/**
 * @param {import("./zyre.js").Room} room
 * @param {() => number} currentSlide
 */
export function offerQuestionForm(room, currentSlide) {
  /** @type {HTMLFormElement} */
  const form = find("#typing form");
  find("#new").onclick = () => {
    find("#refusal").hidden = true;
    drawChoices();
    find("#typing").showModal();
  };
  find("#cancel").onclick = () => find("#typing").close();
  form.oninput = form.onchange = drawChoices;
  form.onsubmit = async (event) => {
    event.preventDefault();
    const question = {
      text: find("#text").value,
      kind: find("#kind").value,
      options: options(),
      seconds: Number(find("#seconds").value),
    };
    find("#send").disabled = true;
    try {
      await room.call("ask", { ...question, slide: currentSlide(), right: new FormData(form).getAll("right") });
      form.reset();
      find("#typing").close();
    } catch (error) {
      Object.assign(find("#refusal"), { textContent: explain(/** @type {Error} */ (error)), hidden: false });
    } finally {
      find("#send").disabled = false;
    }
  };
}
