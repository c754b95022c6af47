import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { Server } from "socket.io";

const server = createServer((request, answer) => answer.end(readFileSync("index.html"))).listen(process.env.PORT, process.env.HOST);
const io = new Server(server), list = {};
io.on("connection", (socket) => {
  socket.emit("list", list);
  socket.on("toggle", ({ id, name }) => {
    if (id in list) delete list[id];
    else if (Object.keys(list).length < 20) list[id] = { name, at: Date.now() };
    io.emit("list", list);
  });
});
