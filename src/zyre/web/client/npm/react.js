"use client";
// Hooks for React: see docs/reference/bundlers.md, and react.d.ts for their descriptions.
import {
  createContext,
  createElement,
  useCallback,
  useContext,
  useEffect,
  useInsertionEffect,
  useMemo,
  useReducer,
  useRef,
  useState,
  useSyncExternalStore,
} from "react";
import { RoomError } from "../zyre.js";
import { knownOptions } from "../zyre-arguments.js";
import { asListener } from "../zyre-listeners.js";
import { acquire, CONNECTING } from "./shared-rooms.js";

/** @import { Counter, Log, Section, Store } from "../zyre.js" */
/** @import * as Hooks from "./react.js" */
/** @import { Joined, SharedRoom } from "./shared-rooms.js" */

const NO_VALUES = Object.freeze(Object.create(null));
/** @type {readonly never[]} */
const NO_RECORDS = Object.freeze([]);
const PROVIDER_OPTIONS = "groups room fallback children name headers url single keepMessages crowd waits".split(" ");
const subscribeToNothing = () => () => {};

const Context = createContext(/** @type {{shared?: SharedRoom, joined?: Joined} | null} */ (null));

/** @type {typeof Hooks.RoomProvider} */
export function RoomProvider({ children, fallback = createElement(Status), room, groups = [], ...options }) {
  const { name, headers, url, single, keepMessages, crowd, waits } = knownOptions(
    "RoomProvider",
    options,
    PROVIDER_OPTIONS,
  );
  const source =
    room ?? JSON.stringify({ groups: [groups].flat(), name, headers, url, single, keepMessages, crowd, waits });
  const [acquired, setAcquired] = useState(/** @type {SharedRoom | undefined} */ (undefined));
  useEffect(() => {
    const shared = acquire(source);
    setAcquired(shared);
    return () => {
      setAcquired(undefined); // a hidden <Activity> keeps its state, and must not return with a closed room
      shared.release();
    };
  }, [source]);

  const shared = acquired?.source === source ? acquired : undefined;
  const joined = useSnapshot(shared, () => shared?.joined);
  useEffect(() => joined && shared?.onListening(), [joined, shared]); // runs after the effects of the children
  const value = useMemo(() => ({ shared, joined }), [shared, joined]);
  return createElement(Context.Provider, { value }, joined ? children : fallback);
}

function Status() {
  return createElement("p", { role: "status" }, useConnection().message);
}

/** @template Value
 * @param {{subscribe: (listener: () => void) => () => void} | undefined} source
 * @param {() => Value} read */
function useSnapshot(source, read) {
  const display = () => asListener(read);
  return useSyncExternalStore(source?.subscribe ?? subscribeToNothing, display, display);
}

function useProvider() {
  const provided = useContext(Context);
  if (!provided) throw new Error("The hooks of zyre need a <RoomProvider> around the component that calls them.");
  return provided;
}

function useJoined() {
  const { joined } = useProvider();
  if (!joined) throw new Error("The fallback of <RoomProvider> has no room yet: it can call only useConnection().");
  return joined;
}

/** @type {typeof Hooks.useConnection} */
export function useConnection() {
  const { shared } = useProvider();
  return useSnapshot(shared, () => shared?.connection ?? CONNECTING);
}

/** @type {typeof Hooks.useRoom} */
export function useRoom() {
  return useJoined().room;
}

/** @type {typeof Hooks.useStore} */
export function useStore(store) {
  return useSnapshot(store, () => store.data);
}

const useRender = () => useReducer((count) => count + 1, 0)[1];

/** Returns a function that writes, and renders within the same event. Stores call their listeners a moment later, when
 * React has already reset a text field to its earlier value, which moves the cursor to the end.
 * @template Result
 * @param {(value: any) => Result} write
 * @returns {(value?: any) => Result} */
function useWriter(write) {
  const render = useRender();
  return useCallback(
    (value) => {
      render();
      return write(value);
    },
    [render, write],
  );
}

/** A store, or the way to load it. `store` or `error` is set when `open` has ended.
 * @template Opened
 * @typedef {{open: () => Promise<Opened>, store?: Opened, error?: Error}} Source */

/** Returns the data of a store, a function that writes to it, and its `Loading`. The function stays the same while
 * the store loads, so an effect that depends on it writes once.
 * @template {Store<any, any>} Opened
 * @param {Source<Opened>} source
 * @param {(store: Opened, value: any) => Promise<boolean>} write
 * @param {unknown} empty
 * @returns {[any, (value?: any) => Promise<boolean>, Hooks.Loading]} */
function useSource(source, write, empty) {
  const render = useRender();
  useEffect(() => {
    if (source.store) return;
    const succeed = (/** @type {Opened} */ store) => Object.assign(source, { store, error: undefined });
    const fail = (/** @type {Error} */ error) => {
      source.error = error;
      const hasLeft = error instanceof RoomError && error.why === "left";
      if (!hasLeft) console.error(error);
    };
    source.open().then(succeed, fail).then(render);
  }, [source, render]);

  const writeWhenLoaded = useCallback(
    async (/** @type {unknown} */ value) => write(source.store ?? (await source.open()), value),
    [source, write],
  );
  const { store, error } = source;
  const data = useSnapshot(store, () => (store ? store.data : empty));
  return [data, useWriter(writeWhenLoaded), { loaded: Boolean(store), error }];
}

/** @type {(store: Section<any>, patch: any) => Promise<boolean>} */
const set = (store, patch) => store.set(patch);
/** @type {(store: Counter, amount?: number) => Promise<boolean>} */
const add = (store, amount) => store.add(amount);
/** @type {(store: Log<any>, value: any) => Promise<boolean>} */
const append = (store, value) => store.append(value);

/** Returns a part of a group's state. The provider has loaded that of the first group.
 * @template Part
 * @param {Joined} joined
 * @param {string | undefined} group
 * @param {(state: Joined["state"]) => Part} select
 * @returns {Source<Part>} */
function partOf({ room, state }, group, select) {
  return { store: group === undefined ? select(state) : undefined, open: () => room.state(group).then(select) };
}

/** @type {typeof Hooks.useSharedState} */
export function useSharedState(options) {
  const { group } = knownOptions("useSharedState", options, ["group"]);
  const joined = useJoined();
  const source = useMemo(() => partOf(joined, group, (state) => state), [joined, group]);
  return useSource(source, set, NO_VALUES);
}

/** @type {typeof Hooks.useSharedMap} */
export function useSharedMap(name, options) {
  const { group, until } = knownOptions("useSharedMap", options, ["group", "until"]);
  const joined = useJoined();
  const source = useMemo(
    () => partOf(joined, group, (state) => state.map(name, { until })),
    [joined, group, name, until],
  );
  return useSource(source, set, NO_VALUES);
}

/** @type {typeof Hooks.useCounter} */
export function useCounter(name, options) {
  const { group } = knownOptions("useCounter", options, ["group"]);
  const joined = useJoined();
  const source = useMemo(() => partOf(joined, group, (state) => state.counter(name)), [joined, group, name]);
  return useSource(source, add, 0);
}

/** @type {typeof Hooks.useLog} */
export function useLog(options) {
  const { group, latest } = knownOptions("useLog", options, ["group", "latest"]);
  const { room } = useJoined();
  const source = useMemo(() => ({ open: () => room.log(group, { latest }) }), [room, group, latest]);
  const [records, write, loading] = useSource(source, append, NO_RECORDS);
  const waiting = /** @type {Source<Log<any>>} */ (source).store?.unsent;
  return [records, write, { ...loading, unsent: useSnapshot(waiting, () => waiting?.data ?? NO_RECORDS) }];
}

/** @type {typeof Hooks.usePeople} */
export function usePeople() {
  return /** @type {any} */ (useStore(useJoined().room.people));
}

/** @type {typeof Hooks.useMe} */
export function useMe() {
  const { room } = useJoined();
  return [useSnapshot(room.people, () => /** @type {any} */ (room.me)), useWriter(room.show)];
}

/** @type {typeof Hooks.useRoomEvent} */
export function useRoomEvent(type, listener) {
  const { room } = useJoined();
  const latest = useRef(listener);
  useInsertionEffect(() => {
    latest.current = listener;
  });
  useEffect(() => {
    /** @type {typeof listener} */
    const call = (event) => latest.current(event);
    room.on(type, call);
    return () => room.off(type, call);
  }, [room, type]);
}
