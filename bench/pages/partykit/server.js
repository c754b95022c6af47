export default class {
  constructor(room) {
    this.room = room;
  }
  async onStart() {
    this.list = (await this.room.storage.get("list")) ?? {};
  }
  onConnect(connection) {
    connection.send(JSON.stringify(this.list));
  }
  onMessage(message) {
    const { id, name } = JSON.parse(message), { list } = this;
    if (id in list) delete list[id];
    else if (Object.keys(list).length < 20) list[id] = { name, at: Date.now() };
    this.room.storage.put("list", list);
    this.room.broadcast(JSON.stringify(list));
  }
}
