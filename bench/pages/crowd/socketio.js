// node socketio.js: a vote with Socket.IO. It stores nothing.
import { createServer } from "node:http";
import { Server } from "socket.io";

const COUNT_TIME = 4; // ms for each phone, as in crowd_store.py
const server = createServer();
const io = new Server(server);
const counts = {};
let timer;

function sendCounts() {
  timer = undefined;
  io.emit("counts", counts);
}

io.on("connection", (socket) => {
  socket.emit("counts", counts);
  socket.on("vote", (option, confirm) => {
    if (socket.data.option) counts[socket.data.option]--;
    socket.data.option = option;
    counts[option] = (counts[option] ?? 0) + 1;
    confirm(counts);
    if (!timer) timer = setTimeout(sendCounts, COUNT_TIME * io.engine.clientsCount);
  });
});
server.listen(0, "127.0.0.1", () => {
  const url = `http://127.0.0.1:${server.address().port}`;
  for (const type of ["serving", "host"]) console.log(JSON.stringify({ type, url }));
});
