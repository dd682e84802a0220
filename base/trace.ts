/**
 * The events of one transaction, for the view `quorate_trace`. All times are on the gateway's monotonic clock.
 *
 * Invariant: an event contains no key, value or row count, because the transaction may use rows that its role cannot
 * read, for example through a foreign key or a SECURITY DEFINER function.
 */

/** A longer trace keeps its first events, and counts the others. */
const EVENTS_MAX = 999;
/** The memory of an event without its text, of a callback, or of a table id. */
const ITEM_BYTES = 320;
/** A wait names at most this many of its blockers. */
export const BLOCKERS_MAX = 8;

export interface TraceEvent {
  readonly name: string;
  readonly startMs: number;
  /** Undefined for an instant, a one-way message, or a request that is still in flight. */
  durationMs?: number | undefined;
  /** The node at which the event happened. Undefined means the gateway. */
  readonly node?: number | undefined;
  /** True if the gateway sent a request to `node`. */
  readonly isRequest?: boolean;
  readonly rangeId?: number | undefined;
  /** The storage id of the first table that the request used. */
  readonly tableId?: number | undefined;
  detail?: string | undefined;
}

type NewEvent = Omit<TraceEvent, 'startMs'> & { readonly startMs?: number };
type WatchedEvent = NewEvent & { readonly blockers?: (() => readonly string[]) | undefined };

interface TraceMemory {
  take(bytes: number): boolean;
  giveBack(bytes: number): void;
}

export class Trace {
  /** Counts the requests that have ended without a reply, and so without their leader's report. */
  unansweredCount = 0;
  readonly clock: { monotonicMs(): number };
  readonly events: TraceEvent[] = [];
  droppedCount = 0;
  /** The storage ids of all tables that the transaction used. They decide which roles may see its ranges. */
  readonly tableIds = new Set<number>();
  /** True if `tableIds` is incomplete, because the trace was full. */
  hasUnknownTables = false;
  /** Finds the process ids of the sessions behind the ids of blockers. Set by the trace's owner. */
  findSessions: ((ids: readonly string[]) => Promise<readonly number[]>) | undefined;
  /** Resolves when all events have the names of their blockers. */
  naming: Promise<unknown> | undefined;
  readonly #memory: TraceMemory;
  #bytes = 0;
  #isReleased = false;
  /** Undefined once the transaction has ended. */
  #onEnd: (() => void)[] | undefined = [];

  constructor(clock: Trace['clock'], memory: TraceMemory) {
    this.clock = clock;
    this.#memory = memory;
  }

  /** Adds an event, which starts now by default. Returns undefined if the trace is full. */
  add(fields: NewEvent): TraceEvent | undefined {
    if (!this.#take(this.events.length, ITEM_BYTES + 2 * (fields.detail?.length ?? 0))) {
      this.droppedCount++;
      return undefined;
    }
    const event = Object.assign({ startMs: this.clock.monotonicMs() }, fields);
    this.events.push(event);
    return event;
  }

  /** `id` is undefined for a key outside the tables. */
  noteTable(id: number | undefined): void {
    if (id === undefined || this.tableIds.has(id)) return;
    if (this.#take(this.tableIds.size, ITEM_BYTES)) this.tableIds.add(id);
    else this.hasUnknownTables = true;
  }

  finish(event: TraceEvent | undefined, detail = event?.detail): void {
    if (event === undefined) return;
    event.durationMs = this.clock.monotonicMs() - event.startMs;
    event.detail = detail;
  }

  /** Adds an event that lasts until `work` settles. A value that is no promise needed no wait, and adds nothing. */
  watch({ blockers, ...fields }: WatchedEvent, work: unknown): void {
    if (!(work instanceof Promise)) return;
    const event = this.add(fields);
    const ids = blockers?.() ?? [];
    this.nameBlockers(event, ids);
    work.then(
      () => this.finish(event),
      () => this.finish(event, ids.length > 0 ? event?.detail : 'failed'),
    );
  }

  /** Adds the blocking sessions to the event's detail, once the other nodes have answered. */
  nameBlockers(event: TraceEvent | undefined, ids: readonly string[]): void {
    if (event === undefined || ids.length === 0) return;
    const naming = this.findSessions?.(ids.slice(0, BLOCKERS_MAX)).then((pids) => {
      if (pids.length === 0) return;
      const blocked = `blocked by ${pids.map((pid) => `session ${pid}`).join(', ')}`;
      event.detail = event.detail === undefined ? blocked : `${blocked}; ${event.detail}`;
    });
    this.naming = Promise.all([this.naming, naming]);
  }

  /** Registers a callback for the transaction's end. Returns false if that has passed, or if the trace is full. */
  onEnd(callback: () => void): boolean {
    if (this.#onEnd === undefined || !this.#take(this.#onEnd.length, ITEM_BYTES)) return false;
    this.#onEnd.push(callback);
    return true;
  }

  /** Requests that are in flight can still add their replies. */
  end(): void {
    for (const callback of this.#onEnd ?? []) callback();
    this.#onEnd = undefined;
  }

  release(): void {
    this.end();
    this.#isReleased = true;
    this.events.length = 0;
    this.tableIds.clear();
    this.#memory.giveBack(this.#bytes);
    this.#bytes = 0;
  }

  #take(count: number, bytes: number): boolean {
    const isFull = this.#isReleased || this.droppedCount > 0 || count >= EVENTS_MAX;
    if (isFull || !this.#memory.take(bytes)) return false;
    this.#bytes += bytes;
    return true;
  }
}
