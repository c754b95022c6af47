// Space pauses the music, unless Tab or a remote control has chosen a control. Phones never load this module.
import { find } from "./page.js";
import { takesKeys, wasClicked } from "./zyre-keys.js";

addEventListener("keydown", (event) => {
  const { key, target, repeat, altKey, ctrlKey, metaKey } = event;
  if (![" ", "Enter"].includes(key) || altKey || ctrlKey || metaKey) return;
  if (takesKeys(target) || find("dialog[open]")) return;
  if (key === " " || wasClicked(target)) event.preventDefault(); // Enter would press a clicked button again
  if (key === " " && !repeat) find("#pause").click();
});
