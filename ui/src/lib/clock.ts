/** The server's clock. Countdowns use it, because the browser's clock may be wrong. */
export const serverTime = {
  /** How far the server's clock is ahead, in milliseconds. Less than 3 s counts as 0. */
  offset: 0,

  /** Updates the offset from a `Date` header, which has a resolution of one second. */
  synchronize(date: string | null, now: number = Date.now()): void {
    const at = date === null ? Number.NaN : Date.parse(date);
    if (Number.isNaN(at)) return;
    const skew = at + 500 - now;
    this.offset = Math.abs(skew) < 3_000 ? 0 : skew;
  },

  now(): number {
    return Date.now() + this.offset;
  },
};

type Listener = () => void;
const listeners = new Set<Listener>();
let timer: ReturnType<typeof setInterval> | undefined;

/** Calls `listener` once a second from a shared timer. Returns a function that unsubscribes. */
export function onTick(listener: Listener): () => void {
  listeners.add(listener);
  timer ??= setInterval(() => {
    for (const notify of listeners) notify();
  }, 1_000);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0 && timer !== undefined) {
      clearInterval(timer);
      timer = undefined;
    }
  };
}
