// Types of "zyre/react".
import type { ReactElement, ReactNode } from "react";
import type { Counter, Events, JoinOptions, Log, Person, Room, Section, Store } from "../zyre.js";

// biome-ignore lint/suspicious/noExplicitAny: without a type argument, the hooks accept all values, as a room does
type Untyped = any;
type Fields = Record<string, Untyped>;

export interface RoomProviderProps
  extends Pick<JoinOptions, "name" | "headers" | "url" | "single" | "keepMessages" | "crowd" | "waits"> {
  /** By default, all groups of the link. The hooks use the first one. */
  groups?: string | readonly string[];
  /** A room of `enter()` or `join()`, in place of the other settings. The provider does not close it. */
  room?: Room<Untyped>;
  /** Shown until the room is ready. By default, the `message` of `useConnection()`. */
  fallback?: ReactNode;
  children?: ReactNode;
}

export interface Connection {
  readonly status: "connecting" | "online" | "offline" | "refused";
  readonly online: boolean;
  /** The number of writes that are not confirmed yet. */
  readonly unsent: number;
  /** Whether some of them would end with this page, because the browser cannot store them. */
  readonly unstored: boolean;
  /** A sentence for people. While online, it is empty, except for some seconds after a refused write or message. */
  readonly message: string;
}

/** A log, and a store with `group`, is empty until it is loaded. */
export interface Loading {
  readonly loaded: boolean;
  readonly error?: Error;
}

/** Joins, and shows its children when the state and the people are there. Other settings mount them again.
 * An unmounted provider leaves when its last writes have arrived. StrictMode, hot reloading and providers with equal
 * settings use one connection. The functions `set`, `add`, `append` and `show` of the hooks keep their identity. */
export function RoomProvider(props: RoomProviderProps): ReactElement;

/** Returns the shared state and its `set`, which changes only the given keys. */
export function useSharedState<Data = Fields>(options?: {
  group?: string;
}): [data: Section<Data>["data"], set: Section<Data>["set"], loading: Loading];

/** Returns a separate set of keys and its `set`. After `until`, a time of `room.clock`, `set` is refused.
 * To look up keys that may be missing, let `Value` include `undefined`. */
export function useSharedMap<Value = Untyped>(
  name: string,
  options?: { group?: string; until?: number },
): [data: Readonly<Record<string, Value>>, set: Section<Record<string, Value>>["set"], loading: Loading];

/** Returns a number to which all pages add, and its `add`. */
export function useCounter(
  name: string,
  options?: { group?: string },
): [total: number, add: Counter["add"], loading: Loading];

/** Returns the latest records of the event log, its `append`, and the values that are not among the records yet. */
export function useLog<Value = Untyped>(options?: {
  group?: string;
  latest?: number;
}): [records: Log<Value>["data"], append: Log<Value>["append"], more: Loading & { readonly unsent: readonly Value[] }];

/** Returns all guests in the first group, including this one. */
export function usePeople<Shown = Fields>(): readonly Person<Shown>[];

/** Returns this guest, and the function that shows its fields to all. */
export function useMe<Shown = Fields>(): [me: Person<Shown>, show: Room<Shown>["show"]];

/** Returns the state of the connection. The fallback of a provider may call it, too. */
export function useConnection(): Connection;

/** Calls the newest `listener` with each event, as long as the component is mounted. */
export function useRoomEvent<Type extends keyof Events>(
  type: Type,
  listener: (event: Events[Type] & { type: Type }) => unknown,
): void;

/** Returns the room, for messages, the clock and files. Its changes cause no render. */
export function useRoom<Shown = Fields>(): Room<Shown>;

/** Returns the data of any store, such as `room.files`. It needs no provider. */
export function useStore<Data>(store: Store<Data, unknown>): Data;
