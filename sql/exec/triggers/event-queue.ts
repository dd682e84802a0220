/**
 * The queue for the work that a statement does after writing its rows: foreign key checks, referential actions,
 * rechecks of deferrable keys, and AFTER triggers. Events run in the same order as in PostgreSQL:
 *
 * - Events are queued row by row. The events of one row are ordered by trigger name (row-events.ts).
 * - Events that a referential action causes go to the end of the same queue, so a cascade of any depth needs no
 *   recursion.
 * - A statement in a trigger function has its own queue, which is drained when that statement ends.
 * - The queue runs in rounds. A round consists of the events that are waiting when it starts. At that point the events
 *   of deferred constraints move to the transaction's list (deferred-constraints.ts).
 *
 * Events fire one at a time. Handlers save round trips by reading ahead for later events, never by reordering them. The
 * queue spills to a scratch file beyond `work_mem`.
 */
import { must } from '../../../base/assert.ts';
import { appended } from '../../../base/short-list.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { Deferral, DeferredConstraints } from '../constraints/deferred-constraints.ts';
import { MemoryBudget, rowBytes } from '../memory-budget.ts';
import type { ExecPorts } from '../operator.ts';
import { Yielder, widened } from '../operator.ts';
import { RowStore } from '../spill/row-store.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Handles one kind of event for one constraint or trigger. An event is a list of values, whose layout the handler
 * defines.
 */
export interface EventHandler {
  /** Identifies the constraint when its events are deferred. Undefined if they cannot be deferred. */
  readonly deferral?: Deferral | undefined;
  /** Whether this handler's events fire before all other events of their round. */
  readonly firesFirst?: boolean;
  /**
   * Whether `select` depends on the current state of the tables, and so must run before the statement writes more rows.
   */
  readonly selectsAtOnce?: boolean;
  /** Returns, for each new event, whether it has to be queued. */
  select?(events: readonly Row[]): Steps<readonly boolean[]>;
  /**
   * Returns whether a deferred event has to be kept until the commit. If this method is absent, every event is kept.
   */
  mustDefer?(event: Row): Steps<boolean>;
  fire(event: Row): Steps<unknown>;
}

/** New events are passed to `select` once there are this many of them, or they take `NEW_BYTES_MAX` bytes. */
const NEW_EVENTS_MAX = threshold('event-queue.NEW_EVENTS_MAX', 5000, 1);
const NEW_BYTES_MAX = threshold('event-queue.NEW_BYTES_MAX', 4 << 20, 128);

/** The new events of one handler, and the result of its `select`. */
interface Group {
  readonly handler: EventHandler;
  events: Row[];
  answers: readonly boolean[];
  /** The position of the next answer to use. */
  next: number;
}

const NO_ANSWERS: readonly boolean[] = [];

export class EventQueue {
  readonly yielder: Yielder;
  readonly #ports: ExecPorts;
  #handlers: EventHandler[] = [];
  readonly #numbers = new Map<EventHandler, number>();
  /** Events that have not been selected yet. The last value of each event is the number of its handler. */
  #new: Row[] = [];
  #newBytes = 0;
  #isSelectionDue = false;
  #store: RowStore | undefined;
  /** Position of the event that is being handled. Negative before the queue runs. */
  #position = -1;
  /** The number of rounds that have started. */
  round = 0;

  constructor(ports: ExecPorts) {
    this.#ports = ports;
    this.yielder = new Yielder(ports);
  }

  get isRunning(): boolean {
    return this.#position >= 0;
  }

  /** Whether `select` has to be called before more rows are written. */
  get isSelectionDue(): boolean {
    return this.#isSelectionDue;
  }

  /** Adds an event. The queue keeps a copy, with the handler's number appended. */
  add(handler: EventHandler, values: Row): void {
    let number = this.#numbers.get(handler);
    if (number === undefined) {
      this.#numbers.set(handler, (number = this.#handlers.length));
      this.#handlers = appended(this.#handlers, handler);
    }
    const event = widened(values, 1);
    event[values.length] = number;
    this.#newBytes += rowBytes(event);
    const isFull =
      this.#new.push(event) >= NEW_EVENTS_MAX.value || this.#newBytes >= NEW_BYTES_MAX.value;
    this.#isSelectionDue ||= isFull || handler.selectsAtOnce === true;
  }

  /** Queues the new events that their handlers select, and drops the others. */
  *select(): Steps<void> {
    const events = this.#new;
    if (events.length === 0) return;
    this.#new = [];
    this.#newBytes = 0;
    this.#isSelectionDue = false;
    const groups = new Array<Group | undefined>(this.#handlers.length);
    const inOrder = this.#groupsToSelect(events, groups);
    for (let i = 0; i < inOrder.length; i++) {
      const group = inOrder[i] as Group;
      group.answers = yield* must(group.handler.select?.(group.events));
    }
    this.#storeSelected(events, groups);
  }

  /**
   * Groups the events of handlers that select, in the order of each handler's first event. It also stores the groups in
   * `byNumber`, under the numbers of their handlers.
   */
  #groupsToSelect(events: readonly Row[], byNumber: (Group | undefined)[]): readonly Group[] {
    let groups: Group[] = [];
    for (let i = 0; i < events.length; i++) {
      const event = events[i] as Row;
      const number = event.at(-1) as number;
      const handler = this.#handlers[number] as EventHandler;
      const group = byNumber[number];
      if (group !== undefined) group.events = appended(group.events, event);
      else if (handler.select !== undefined) {
        const created = { handler, events: [event], answers: NO_ANSWERS, next: 0 };
        groups = appended(groups, (byNumber[number] = created));
      }
    }
    return groups;
  }

  #storeSelected(events: readonly Row[], byNumber: readonly (Group | undefined)[]): void {
    for (let i = 0; i < events.length; i++) {
      const event = events[i] as Row;
      const group = byNumber[event.at(-1) as number];
      if (group !== undefined && group.answers[group.next++] === false) continue;
      this.#store ??= new RowStore(new MemoryBudget('trigger queue', this.#ports), this.#ports);
      this.#store.add(event);
    }
  }

  /** Passes the current event and the later events of `handler` to `visit`, until it returns false. */
  *readAhead(handler: EventHandler, visit: (event: Row) => boolean): Steps<void> {
    const store = must(this.#store);
    const number = this.#numbers.get(handler);
    if (number === undefined) return;
    for (let at = this.#position; at < store.count; at++) {
      const event = store.peek(at) ?? (yield* store.get(at));
      if (event.at(-1) === number && !visit(event)) return;
      if (this.yielder.isDue()) yield* this.yielder.yieldNow();
    }
  }

  /** Fires all events, including those that are added meanwhile. If `deferred` is undefined, no event is deferred. */
  *run(deferred: DeferredConstraints | undefined): Steps<void> {
    yield* this.select();
    if (this.#store !== undefined) yield* this.#runRounds(this.#store, deferred);
  }

  *#runRounds(store: RowStore, deferred: DeferredConstraints | undefined): Steps<void> {
    try {
      for (let start = 0; start < store.count;) {
        const end = store.count;
        this.round++;
        const done = yield* this.#startRound(start, end, deferred);
        for (let at = start; at < end; at++) {
          const event = store.peek(at) ?? (yield* store.get(at));
          const handler = this.#handlerOf(event);
          this.#position = at;
          if (!done.has(handler)) yield* handler.fire(event);
          yield* this.yielder.after(1);
        }
        store.release(end);
        start = end;
        yield* this.select();
      }
    } finally {
      store.close();
    }
  }

  /**
   * Moves a round's events for deferred constraints to the transaction's list, and fires its `firesFirst` events.
   * Returns the handlers that have nothing left to do in this round.
   */
  *#startRound(
    start: number,
    end: number,
    deferred: DeferredConstraints | undefined,
  ): Steps<ReadonlySet<EventHandler>> {
    const store = must(this.#store);
    const isDeferred = ({ deferral }: EventHandler): boolean =>
      deferral !== undefined && deferred?.isDeferred(deferral.constraint) === true;
    const early = new Set(this.#handlers.filter((h) => h.firesFirst === true || isDeferred(h)));
    for (let at = start; at < end && early.size > 0; at++) {
      const event = store.peek(at) ?? (yield* store.get(at));
      const handler = this.#handlerOf(event);
      this.#position = at;
      if (handler.firesFirst === true) yield* handler.fire(event);
      else if (early.has(handler) && (yield* handler.mustDefer?.(event) ?? wait(true))) {
        must(deferred).add(must(handler.deferral), event.slice(0, -1));
      }
      yield* this.yielder.after(1);
    }
    return early;
  }

  #handlerOf(event: Row): EventHandler {
    return must(this.#handlers[event.at(-1) as number]);
  }
}
