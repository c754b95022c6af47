import { join } from "./zyre.js";

const room = await join();
document.body.textContent = `Joined as ${room.uuid}`;
