import type { ExecutionSummary } from "./schema";

export type LiveState = "connecting" | "live" | "lost" | "suspended";

export interface LiveEvent {
  type: string;
  /** An execution, or a job's id, name and status; `null` for `reset`. */
  data: (Partial<ExecutionSummary> & { id: string }) | null;
}

export const EVENT_TYPES = [
  "job.created",
  "job.updated",
  "job.paused",
  "job.resumed",
  "job.cancelled",
  "job.completed",
  "job.deleted",
  "execution.started",
  "execution.succeeded",
  "execution.failed",
  "execution.cancelled",
  "execution.skipped",
] as const;

const BATCH_DELAY_MS = 400;
const SUSPEND_AFTER_MS = 20_000;
const MIN_RETRY_DELAY_MS = 1_000;
const MAX_RETRY_DELAY_MS = 5_000;
/** Beyond this, the server sends a `reset`, which costs both sides far less than the events. */
const MAX_EVENTS_PER_SECOND = 500;
const MAX_BUFFERED_EVENTS = 2_000;

type BatchListener = (events: readonly LiveEvent[]) => void;

/**
 * The server-sent event stream. Events are delivered in batches, so that a thousand runs per second
 * cause only a few renders. A hidden tab disconnects after a while, because all tabs share the
 * browser's six connections per server.
 */
export class LiveStream {
  state: LiveState = "connecting";
  /** The last time at which the page was known to be up to date. */
  completeUntil = Date.now();

  private source: EventSource | undefined;
  private lastId = "";
  private buffer: LiveEvent[] = [];
  private flushTimer: ReturnType<typeof setTimeout> | undefined;
  private retryTimer: ReturnType<typeof setTimeout> | undefined;
  private suspendTimer: ReturnType<typeof setTimeout> | undefined;
  private retryDelay = MIN_RETRY_DELAY_MS;
  private readonly stateListeners = new Set<() => void>();
  private readonly batchListeners = new Set<BatchListener>();

  constructor(
    private readonly url: string,
    private readonly scope: { namespace: string | null } = { namespace: null },
  ) {}

  start(): () => void {
    const onVisibility = () => (document.hidden ? this.scheduleSuspend() : this.resume());
    const onOffline = () => this.handleDisconnect();
    const onOnline = () => this.retryNow();
    document.addEventListener("visibilitychange", onVisibility);
    window.addEventListener("offline", onOffline);
    window.addEventListener("online", onOnline);
    this.open();
    return () => {
      document.removeEventListener("visibilitychange", onVisibility);
      window.removeEventListener("offline", onOffline);
      window.removeEventListener("online", onOnline);
      this.close();
      clearTimeout(this.retryTimer);
      clearTimeout(this.suspendTimer);
      clearTimeout(this.flushTimer);
    };
  }

  /** Reconnects now and resets the backoff. */
  retryNow(): void {
    this.retryDelay = MIN_RETRY_DELAY_MS;
    this.open();
  }

  onState = (listener: () => void): (() => void) => {
    this.stateListeners.add(listener);
    return () => this.stateListeners.delete(listener);
  };

  onBatch(listener: BatchListener): () => void {
    this.batchListeners.add(listener);
    return () => this.batchListeners.delete(listener);
  }

  private open(): void {
    clearTimeout(this.retryTimer);
    this.close();
    const query = new URLSearchParams({
      types: EVENT_TYPES.join(","),
      max_rate: String(MAX_EVENTS_PER_SECOND),
    });
    // `EventSource` cannot send headers.
    if (this.scope.namespace) query.set("namespace", this.scope.namespace);
    if (this.lastId) query.set("last_event_id", this.lastId);
    const source = new EventSource(`${this.url}?${query}`);
    this.source = source;
    source.onopen = () => {
      this.retryDelay = MIN_RETRY_DELAY_MS;
      this.completeUntil = Date.now();
      const previousState = this.state;
      this.setState("live");
      // Without an event id the server cannot replay missed events, so reload everything.
      if (previousState === "lost" && !this.lastId) this.enqueue({ type: "reset", data: null });
    };
    source.onerror = () => this.handleDisconnect();
    source.addEventListener("reset", (event) => {
      this.lastId = (event as MessageEvent).lastEventId;
      this.enqueue({ type: "reset", data: null });
    });
    for (const type of EVENT_TYPES) {
      source.addEventListener(type, (event) => {
        const message = event as MessageEvent<string>;
        this.lastId = message.lastEventId;
        this.completeUntil = Date.now();
        this.enqueue({ type, data: JSON.parse(message.data) });
      });
    }
  }

  private close(): void {
    this.source?.close();
    this.source = undefined;
  }

  private handleDisconnect(): void {
    this.close();
    this.setState("lost");
    clearTimeout(this.retryTimer);
    this.retryTimer = setTimeout(() => this.open(), this.retryDelay);
    this.retryDelay = Math.min(this.retryDelay * 2, MAX_RETRY_DELAY_MS);
  }

  private scheduleSuspend(): void {
    clearTimeout(this.suspendTimer);
    this.suspendTimer = setTimeout(() => {
      if (!document.hidden) return;
      clearTimeout(this.retryTimer);
      this.close();
      this.setState("suspended");
    }, SUSPEND_AFTER_MS);
  }

  private resume(): void {
    clearTimeout(this.suspendTimer);
    if (this.state === "suspended" || this.state === "lost") this.retryNow();
  }

  private setState(state: LiveState): void {
    if (this.state === state) return;
    this.state = state;
    for (const listener of this.stateListeners) listener();
  }

  private enqueue(event: LiveEvent): void {
    this.buffer.push(event);
    if (this.buffer.length > MAX_BUFFERED_EVENTS) this.buffer = [{ type: "reset", data: null }];
    this.flushTimer ??= setTimeout(() => {
      this.flushTimer = undefined;
      const events = this.buffer;
      this.buffer = [];
      for (const listener of this.batchListeners) listener(events);
    }, BATCH_DELAY_MS);
  }
}
