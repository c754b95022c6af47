// Types of zyre.js. Editors use this file if it lies beside the page, or in the npm package.

/** Everything that is shared is a store. */
export interface Store<Data, Entry = never> {
  /** The present content. It is frozen, and stays the same object until something changes. */
  readonly data: Data;
  /** Calls `listener` at once, and after changes. Returns a function that ends this. */
  readonly subscribe: (listener: (data: Data, changes: Entry[]) => void) => () => void;
}

export interface Change<Value> {
  key: string;
  /** Undefined if the key was deleted. */
  value: Value | undefined;
  /** The guest or the node that has written the value. */
  name?: string;
  /** The uuid of that guest. Undefined if a program has written the value. */
  uuid?: string;
  /** This guest's own value, if it was refused, or replaced by a writer that had not seen it. */
  lost?: Value;
}

/** New values. `undefined` deletes a key. */
export type Patch<Data> = { [Key in keyof Data]?: Data[Key] | undefined };

export interface Section<Data> extends Store<Readonly<Partial<Data>>, Change<Data[keyof Data]>> {
  /** Like `subscribe`, but without `data`, for which each change copies all keys. */
  readonly follow: (listener: (changes: Change<Data[keyof Data]>[]) => void) => () => void;
  /** Decides from the newest values: `decide` runs again if a value that it has read has changed. Resolves to false if
   * it has returned nothing. Waits while the page is offline. Unlike `data`, `now` inherits no names, so
   * `(now[word] ?? 0) + 1` counts any word. `structuredClone` needs `{ ...now }`. */
  set(decide: (now: Readonly<Partial<Data>>) => Patch<Data> | false | null | undefined | void): Promise<boolean>;
  /** Shows the values at once, and resolves when they are safe: to false if a later value of another writer stays. */
  set(patch: Patch<Data>): Promise<boolean>;
  /** Deletes all keys that this page knows. */
  clear(): Promise<boolean>;
}

/** Counts the keys of a map that begin with the uuid of a guest, including this page's unsent writes. Empty texts and
 * objects do not count. */
export interface Tally {
  /** For the keys "UUID": the number of guests with each text, number or truth value. */
  readonly values: ReadonlyMap<string | number | boolean, number>;
  /** For those of them with a list: the number of guests that have each item. */
  readonly items: ReadonlyMap<string | number | boolean, number>;
  /** The number of guests with such a value or item. */
  readonly guests: number;
  /** For the keys "UUID NAME": the number of guests with each name. */
  readonly names: ReadonlyMap<string, number>;
}

export interface StateMap<Value> extends Section<Record<string, Value>> {
  /** Whether `until` has passed. */
  readonly closed: boolean;
  /** The counts of all guests, also in a crowd. */
  readonly tally: Store<Tally>;
}

export interface Counter extends Store<number> {
  add(amount?: number): Promise<boolean>;
}

export interface State<Data> extends Section<Data> {
  /** A separate set of keys. After `until`, a time of `room.clock`, this page cannot write to it. */
  map<Value = any>(name: string, options?: { until?: number }): StateMap<Value>;
  /** A number to which all pages and nodes add, also offline. */
  counter(name: string): Counter;
}

/** The reason why a call was refused. `message` is a sentence for people. */
export class RoomError extends Error {
  why: "value" | "size" | "rights" | "closed" | "disk" | "store" | "barrier" | "call" | "offline" | "kept" | "fresh" | "left";
  /** Names the refusal, such as "file-gone". Without a code of its own, it equals `why`. */
  code: string;
  /** The values for a translation of `message`. */
  values?: Record<string, unknown>;
  key?: string;
}

/** Returns an error, or sentences of the server, in the guest's language. A value called `cause` is translated in
 * turn. A sentence without a code is found by its English text, under a key that begins with `refusal-` or `said-`. */
export function explain(problem: unknown): string;

export interface Clock {
  /** The cluster's time in seconds since 1970, as `node.clock.now()` in Python. */
  now(): number;
  /** The largest possible difference from it, in seconds. Infinite while it is not known. */
  readonly error: number;
  /** Calls `act` at a moment, with the seconds by which it is late. Returns a function that cancels. It is early only
   * if the phone's clock is set forward while the page is both hidden and offline, because that looks like sleep. */
  at(moment: number, act: (late: number) => void): () => void;
  /** Waits until `size` guests and nodes wait at this barrier, and resolves to their common start time. */
  barrier(name: string, size: number, options?: { timeout?: number; group?: string }): Promise<number>;
}

export type Person<Shown> = Readonly<Partial<Shown>> & {
  readonly uuid: string;
  /** No other guest has this name: the second Mia is "Mia 2". */
  readonly name: string;
  /** Such as "#1875d3". White text can be read on it. */
  readonly color: string;
  /** Whether the page is hidden or disconnected. */
  readonly away: boolean;
};

export interface LogRecord<Value> {
  readonly id: string;
  readonly value: Value;
  /** The guest or the node that has appended it. */
  readonly name: string;
  readonly uuid: string;
  /** A time of `room.clock`. */
  readonly time: number;
}

export interface Log<Value> extends Store<readonly LogRecord<Value>[], LogRecord<Value>> {
  /** The appended values that are not in `data` yet, for example while the page is offline. */
  readonly unsent: Store<readonly Value[]>;
  append(value: Value): Promise<boolean>;
}

export interface SharedFile {
  readonly id: string;
  readonly name: string;
  readonly size: number;
  readonly time: number;
  readonly url: string;
}

export interface Files extends Store<readonly SharedFile[], Change<SharedFile>> {
  /** Resolves when `data` has the list. */
  readonly loaded: Promise<Files>;
  /** Uploads a file, and resolves to its final name. */
  add(file: File, options?: { name?: string; progress?: (part: number) => void; keepsTime?: boolean }): Promise<string>;
}

export interface Peer {
  peer: string;
  name: string;
  headers: Record<string, string>;
  groups: Set<string>;
  /** For a guest, the uuid of its gateway. */
  via?: string;
}

export interface Message {
  peer: string;
  name: string;
  content: (string | Uint8Array)[];
  /** The first frame as text, and as JSON if it is that. */
  text: string;
  json: any;
}

export interface Publication {
  topic: string;
  /** The name and the uuid of the publisher. */
  sender: string;
  peer: string;
  /** Whether the publisher has kept the value from an earlier time. */
  retained: boolean;
}

export interface Events {
  shout: Message & { group: string };
  whisper: Message;
  request: Message & { service: string };
  enter: Omit<Peer, "groups"> & { groups: string[] };
  exit: { peer: string; name: string };
  join: { peer: string; name: string; group: string };
  leave: { peer: string; name: string; group: string };
  updated: { peer: string; name: string; changed: Record<string, string>; removed: string[] };
  welcome: { fresh: boolean };
  offline: { code?: number; why?: string };
  /** Messages are missing at this place: `missed` of them, or with 0 an unknown number. `peer` and `name` are their
   * sender, and `subscriptions` the page's patterns that match their `group`. Whispers have no group. If it is "*",
   * the messages may have been for any group or subscription. With `log`, the listeners of the event log of `group`
   * may have missed records. */
  gap: { missed: number; peer?: string; name?: string; group?: string; subscriptions?: string[]; log?: true };
  /** With `what` "write", an earlier page's `write` was refused or damaged; it has `store`, and `values`, `amount` or
   * `value`. With "stranded", a stored write belongs to another link or guest, or is a `set(function)`, which only its
   * own page can run. With "storage", `room.unstored` has become true. */
  refused: { what?: string; why: string; code?: string; write?: unknown } & Partial<Omit<Events["shout"], "name">>;
  /** A message was sent again after its gateway had stopped, and may arrive twice. */
  repeated: { what: string; why: string } & Partial<Omit<Events["shout"], "name">>;
}

export interface Room<Shown = Record<string, any>> {
  /** The same in all tabs of a browser, and after a reload. */
  readonly uuid: string;
  readonly name: string;
  readonly groups: readonly string[];
  /** The values that this link may write: all, only free keys and its own values, or none. */
  readonly rights: "all" | "own" | "nothing";
  /** The text behind # in the link, also after a router has changed the address. */
  readonly key: string;
  readonly online: boolean;
  /** Another text after each `zyre web --fresh` of the present gateway. */
  readonly edition?: string;
  /** The number of writes that are not confirmed yet. */
  readonly unsent: number;
  /** Whether some of them would end with this page, because the browser cannot store them. */
  readonly unstored: boolean;
  readonly me: Person<Shown>;
  /** The guests in the first group, in the order of their arrival. */
  readonly people: Store<readonly Person<Shown>[], Change<Person<Shown>>>;
  /** Shows fields with the own name, such as a position. Only the newest count, and they go when the guest goes. */
  show(fields: Partial<Shown>): void;
  readonly clock: Clock;
  /** Returns a unique key for an item of a map. Later keys sort behind earlier ones. Unlike `crypto.randomUUID()`, it
   * also works in pages without HTTPS. */
  newId(): string;
  /** The shared folder of a site with `--files`. */
  readonly files: Files;
  /** The shared state of a group, by default the first one: the same as `node.state(group)` in Python. */
  state<Data = Record<string, any>>(group?: string): Promise<State<Data>>;
  /** The `latest` records in the event log of a group, by default 1,000. */
  log<Value = any>(group?: string, options?: { latest?: number }): Promise<Log<Value>>;
  /** Calls `listener` at once, and after each change of a store or of `online`. Returns a function that ends this. */
  subscribe(listener: () => void): () => void;
  /** Calls `listener` with each value of the link's topics that match `pattern`. Values that are not JSON are
   * skipped. Returns a function that ends this. */
  subscribe<Value = any>(pattern: string, listener: (value: Value, message: Publication) => unknown): () => void;
  /** Sends a value as JSON to the subscribers of a topic, including those of this page. */
  publish(topic: string, value: unknown): void;
  /** Returns a function that calls the `@node.function` with this name, at one of the `peers` that offers it. */
  remote<Result = any>(name: string, options?: { peer?: string }): (...values: unknown[]) => Promise<Result>;

  /** Only in a ready page, and in one that was added to the home page. */
  readonly page?: { readonly name: string; readonly isHost: boolean; readonly hasHome: boolean; readonly isHousehold: boolean };
  /** Calls a function of the page's program. A field `body` is sent as bytes. A file arrives as a Blob. */
  call<Answer = any>(name: string, fields?: Record<string, unknown>): Promise<Answer>;
  /** Returns the address of such a call, for a picture, a film or a link. */
  address(name: string, fields?: Record<string, unknown>): string;

  readonly peers: Map<string, Peer>;
  /** The uuid of the node that serves the page. */
  readonly gateway: string;
  /** Events are the objects that `zyre listen --json` prints. Without a listener for `refused` or `repeated`, the
   * console gets a warning. */
  on<Type extends keyof Events>(type: Type, listener: (event: Events[Type] & { type: Type }) => unknown): this;
  /** Removes a listener of `on`. */
  off<Type extends keyof Events>(type: Type, listener: (event: Events[Type] & { type: Type }) => unknown): void;
  /** Sends to the first group. `NaN` and `Infinity` throw a RangeError. After `close()`, nothing is sent, and the event
   * `refused` reports the first call of each kind, also of `whisper`, `set` and `show`. */
  shout(...values: unknown[]): void;
  shoutTo(group: string, ...values: unknown[]): void;
  whisper(peer: string, ...values: unknown[]): void;
  /** Resolves to the first frame of the answer: an object if it is JSON, and a Uint8Array if it is not text. */
  request<Answer = any>(peer: string, service: string, ...values: unknown[]): Promise<Answer>;
  /** Resolves when the gateway has all messages that were sent so far. */
  sent(): Promise<void>;
  /** Sets a header, which all peers see. */
  set(header: string, value: unknown): void;
  /** Sends the waiting writes, and leaves the cluster, so that a program can end. All promises of the room end.
   * Offline, or after 3 s without an answer, waiting writes are rejected with "kept"; outside browsers with "left" and
   * one warning. The same happens when the link ends, and further writes are then rejected with "rights". */
  close(): void;
}

export interface JoinOptions {
  name?: string | null;
  headers?: Record<string, unknown>;
  /** The link that `zyre web` prints. Only programs outside a browser need it. */
  url?: string;
  /** The text behind # in the link. */
  key?: string;
  /** With true, only the last opened tab is connected. With false, each tab is a guest of its own. */
  single?: boolean;
  /** For hundreds of phones: the page sees no other guests, and gets their keys in maps only as `tally`. */
  crowd?: boolean;
  /** Whether to wait for a place in a full room, instead of failing. `enter` does so by default. */
  waits?: boolean;
  /** The age in seconds up to which the unsent shouts and whispers of an earlier page are sent: 120. 0 stores none. */
  keepMessages?: number;
  /** Ends the attempt to join, or closes the room. */
  signal?: AbortSignal;
  /** Messages wait until this promise resolves, so that listeners that are added late miss none. */
  listening?: Promise<unknown>;
  /** Gets the reason why no connection opens, in place of the banner that shows it; and "" when that is over. */
  onProblem?: (text: string) => void;
}

/** Returns the address of the site that has served this page, with "/" at its end. */
export function siteUrl(): URL;

/** Joins groups of the link, by default all of them. After 15 s without an answer, a page warns on the console, and
 * keeps trying. Outside browsers, joining then fails, unless you pass a `signal`. Names of groups, headers, services
 * and barriers have 1 to 255 bytes. They and the values of headers have no NUL. */
export function join<Shown = Record<string, any>>(groups?: string | string[], options?: JoinOptions): Promise<Room<Shown>>;
