// Keeps the answer of a guest for as long as its round lasts: see rounds.py. No interface for other pages.

/** @typedef {{ data: Record<string, unknown>, subscribe(listener: () => void): unknown }} Values */

/**
 * Repeats the guest's answer to a host that lacks it, such as one that was upgraded or has taken over.
 * @param {{ uuid: string, online: boolean }} room
 * @param {Values} state
 * @param {Values & { set(values: Record<string, unknown>): unknown }} answers
 * @param {() => boolean} hasResult whether the host has ended the question
 * @returns {() => boolean} tells whether an answer was left behind in an earlier round
 */
export function keepAnswer(room, state, answers, hasResult) {
  /** @type {{ answer: unknown, rounds: [string, unknown][], hasEnded: boolean } | undefined} */
  let last;
  let isLeftBehind = false;
  const look = () => {
    const answer = answers.data[room.uuid]; // another tab of this guest may have changed it
    if (answer !== undefined) {
      const rounds = Object.entries(state.data).filter(([key]) => key.startsWith("round "));
      last = { answer, rounds, hasEnded: hasResult() };
      isLeftBehind = false;
    } else if (last && room.online) {
      isLeftBehind = last.hasEnded || last.rounds.some(([key, number]) => (state.data[key] ?? number) !== number);
      if (isLeftBehind) last = undefined;
      else answers.set({ [room.uuid]: last.answer });
    }
  };
  for (const values of [state, answers]) values.subscribe(() => queueMicrotask(look));
  return () => isLeftBehind;
}
