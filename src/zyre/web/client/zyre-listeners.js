// The listeners of a store. This runs for each frame, so it makes few objects.

/** @typedef {{ listener: (changes: any[]) => void, changes: any[] | null }} Subscription */

const READY = Promise.resolve(); // in Node.js, its then() takes a fraction of the time of queueMicrotask()

/**
 * Calls a function of the page. Its error is reported, but does not stop the caller.
 * @param {() => unknown} action
 */
export function safely(action) {
  try {
    action();
  } catch (error) {
    Promise.reject(error);
  }
}

let calls = 0;
let presentCall = 0;

/** Returns the number of the listener's call that is running, or 0 outside of listeners. */
export const listenerCall = () => presentCall;

/**
 * Calls a function that displays data. Its reads of a state count only for its own writes: see zyre-reads.js.
 * @template Result
 * @param {() => Result} action
 */
export function asListener(action) {
  const outer = presentCall;
  presentCall = ++calls;
  try {
    return action();
  } finally {
    presentCall = outer;
  }
}

/** @type {(listener: Subscription["listener"], changes: any[]) => void} */
const notify = (listener, changes) => safely(() => asListener(() => listener(changes)));

/**
 * Returns a store, a function that announces changes, and one that subscribes to the changes without the data.
 * Listeners are called once for all changes of one step.
 * @param {() => any} read makes the data, when it is first read after a change
 * @param {() => any[]} everything returns the changes for a new listener
 * @param {() => void} [onChange]
 * @returns {[import("./zyre.js").Store<any, any>, (changes?: any[]) => void, (listener: Subscription["listener"]) => () => void]}
 */
export function makeStore(read, everything = () => [], onChange = undefined) {
  /** @type {Subscription[]} replaced with each new or ended one, which can happen while they are called */
  let subscriptions = [];
  /** @type {any} */
  let data;
  let isDue = false;

  const current = () => {
    data ??= Object.freeze(read());
    return data;
  };

  /** @param {Subscription["listener"]} listener */
  const follow = (listener) => {
    /** @type {Subscription} */
    const own = { listener, changes: null };
    subscriptions = [...subscriptions, own];
    notify(listener, everything());
    return () => {
      own.changes = null;
      subscriptions = subscriptions.filter((other) => other !== own);
    };
  };

  const tell = () => {
    isDue = false;
    for (const own of subscriptions) {
      const { listener, changes } = own;
      own.changes = null;
      if (changes) notify(listener, changes);
    }
  };

  /** @param {any[]} changes */
  const touch = (changes = []) => {
    data = undefined;
    for (const own of subscriptions) {
      if (own.changes) for (const change of changes) own.changes.push(change);
      else own.changes = changes.slice();
    }
    if (!isDue && subscriptions.length) {
      isDue = true;
      READY.then(tell);
    }
    onChange?.();
  };

  const store = {
    get data() {
      return current();
    },
    /** @param {(data: any, changes: any[]) => void} listener */
    subscribe: (listener) => follow((changes) => listener(current(), changes)),
  };
  return [store, touch, follow];
}

/**
 * Returns room.subscribe, and the functions that announce a change of any store, and one of the unsent writes.
 * @param {() => number} unsent returns the number of unsent writes
 */
export function makeRoomListeners(unsent) {
  const [, touch, follow] = makeStore(() => ({}));
  let version = 0;

  /** @param {() => void} listener */
  const subscribe = (listener) => {
    let wroteAt = -1;
    return follow(() => {
      // A decision or a record shows in no store before its answer. So its writer would repeat it, and freeze the page.
      if (wroteAt === version) return;
      const [before, calledAt] = [unsent(), version];
      listener();
      if (unsent() > before) wroteAt = calledAt;
    });
  };
  const onChange = () => {
    version++;
    touch();
  };
  return { subscribe, onChange, onUnsent: () => touch() };
}
