/**
 * The id of one transaction, and the `xmin` of the rows that it writes. Each is assigned on first use, and survives a
 * rollback to a savepoint. A restart or a replay may replace the id (XID-4). The replaced ids are aborted at the end.
 */
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { type Span, keyAfter } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { TS_MAX, type Timestamp } from '../../../base/timestamp.ts';
import { queryCanceled } from '../../errors/sql-error.ts';
import type { Yielder } from '../../exec/operator.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { withStamp, xminFrom } from '../../rowcodec/row-stamp.ts';
import type { DrawOrder } from '../conflicts/draw-order.ts';
import { idAt } from './id-numbers.ts';
import type { IdRegistry, Registration } from './id-registry.ts';
import { must } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The size of the batches in which rows are stamped. */
const BATCH_BYTES = threshold('block-versions.BATCH_BYTES', 64 << 10, 32);

export class BlockVersions {
  /** The last result of `pg_current_snapshot()`, and the timestamp that it describes. */
  snapshot: { readonly ts: Timestamp; readonly datum: Uint8Array } | undefined;
  /** Resolves when the aborted ids no longer hold back readers. */
  aborting: Promise<unknown> | undefined;
  readonly #registry: IdRegistry;
  readonly #drawOrder: DrawOrder;
  /** The ids that have neither committed nor been aborted. Each rerun adds at most one. */
  readonly #registrations = new Map<Timestamp, Registration>();
  #assigning: Promise<void> | undefined;
  #isEnded = false;
  #xmin: number | undefined;
  /** The primary indexes whose written rows must keep `#xmin`, by start key. */
  readonly #stamped = new Map<string, Span>();
  #lastStamped: readonly Span[] | undefined;

  constructor(registry: IdRegistry, drawOrder: DrawOrder) {
    this.#registry = registry;
    this.#drawOrder = drawOrder;
  }

  get id(): bigint | undefined {
    const { idTs } = this.#drawOrder.draws;
    return idTs === TS_MAX ? undefined : idAt(idTs);
  }

  get #registration(): Registration | undefined {
    return this.#registrations.get(this.#drawOrder.draws.idTs);
  }

  /** Overlapping calls share one registration. */
  assignId(txn: SessionTxn, signal: AbortSignal): Promise<void> {
    return (this.#assigning ??= this.#register(txn, signal).finally(() => {
      this.#assigning = undefined;
    }));
  }

  async #register(txn: SessionTxn, signal: AbortSignal): Promise<void> {
    // An id that follows the snapshot, the deferred updates and the lock waits is seldom out of order (XID-4).
    await txn.takeSnapshot();
    await txn.view();
    await txn.confirmLocks();
    const registration = await this.#registry.register(signal);
    this.#registrations.set(registration.ts, registration);
    this.#drawOrder.noteId(registration.ts);
    if (!this.#isEnded) return;
    this.abort();
    throw queryCanceled();
  }

  /** Returns true only if no transaction has got a higher id up to the snapshot `ts`. */
  hasHighestId(ts: Timestamp): Promise<boolean> {
    return this.#registry.isUnchanged(this.#drawOrder.draws.idTs, ts);
  }

  ownXmin(spans: readonly Span[], random: SessionEnv['random']): number {
    if (spans !== this.#lastStamped) for (const span of spans) this.#stamped.set(span.start, span);
    this.#lastStamped = spans;
    return (this.#xmin ??= xminFrom(Buffer.from(random.bytes(6)).readUIntBE(0, 6)));
  }

  /** Must follow the transaction's last write to a table. It runs again after a replay. */
  *stampRows(txn: SessionTxn, yielder: Yielder): Steps<void> {
    for (const span of this.#stamped.values())
      yield* stampSpan(txn, span, must(this.#xmin), yielder);
  }

  *beforeCommit(txn: SessionTxn): Steps<void> {
    // A transaction without writes stays read-only, so that its reads need no validation.
    if (this.#registration !== undefined && txn.hasWrites)
      yield* wait(this.#registry.endWith(txn, this.#registration));
  }

  *afterCommit(hasWrites: boolean): Steps<void> {
    const registration = this.#registration;
    if (registration !== undefined) {
      this.#registrations.delete(registration.ts);
      if (hasWrites) this.#registry.noteDeleted(registration);
      else yield* wait(this.#registry.end(registration, 'committed'));
    }
    this.abort();
    yield* wait(this.aborting);
  }

  /** Also settles a commit whose outcome is unknown. Does nothing after `afterCommit`. */
  abort(): void {
    this.#isEnded = true;
    const open = [...this.#registrations.values()];
    this.#registrations.clear();
    if (open.length > 0)
      this.aborting = Promise.all(open.map((each) => this.#registry.end(each, 'aborted')));
  }
}

/** XID-3: stores `xmin` in all rows that the transaction has written in the span. */
function* stampSpan(txn: SessionTxn, span: Span, xmin: number, yielder: Yielder): Steps<void> {
  for (let { start } = span; ;) {
    const writes = yield* wait(txn.ownWrites({ start, end: span.end }, BATCH_BYTES.value));
    if (writes.length === 0) return;
    for (const { key, value } of writes) {
      // The first write of the row has recorded the table's schema version.
      if (value !== null) yield* wait(txn.put(key, withStamp(value, xmin), undefined));
      start = keyAfter(key);
    }
    yield* yielder.after(writes.length);
  }
}
