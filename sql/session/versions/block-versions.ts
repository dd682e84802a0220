/**
 * The id of one transaction, and the `xmin` of the rows that it writes. Each is assigned on first use, and survives a
 * rollback to a savepoint and a replay.
 */
import type { SessionTxn } from '../../../base/kv/kv-client.ts';
import { type Span, keyAfter } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { queryCanceled } from '../../errors/sql-error.ts';
import type { Yielder } from '../../exec/operator.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { withStamp, xminFrom } from '../../rowcodec/row-stamp.ts';
import { idAt } from './id-numbers.ts';
import type { IdRegistry, Registration } from './id-registry.ts';
import { must } from '../../../base/assert.ts';

/** The size of the batches in which rows are stamped. */
const BATCH_BYTES = 64 << 10;

export class BlockVersions {
  id: bigint | undefined;
  /** The last result of `pg_current_snapshot()`, with its timestamp and the client's statement that used it last. */
  snapshot: { readonly ts: Timestamp; readonly datum: Uint8Array; statement: object } | undefined;
  /** Resolves when the id of a transaction that has rolled back no longer holds back readers. */
  aborting: Promise<void> | undefined;
  readonly #registry: IdRegistry;
  /** Undefined once the id has committed or is being aborted. */
  #registration: Registration | undefined;
  #assigning: Promise<void> | undefined;
  #isEnded = false;
  #xmin: number | undefined;
  /** The primary indexes whose written rows must keep `#xmin`, by start key. */
  readonly #stamped = new Map<string, Span>();
  #lastStamped: readonly Span[] | undefined;

  constructor(registry: IdRegistry) {
    this.#registry = registry;
  }

  /** Overlapping calls share one registration. A second one would never end, and would hold back the horizon. */
  assignId(signal: AbortSignal): Promise<void> {
    return (this.#assigning ??= this.#register(signal).catch((error: unknown) => {
      this.#assigning = undefined;
      throw error;
    }));
  }

  async #register(signal: AbortSignal): Promise<void> {
    this.#registration = await this.#registry.register(signal);
    this.id = idAt(this.#registration.ts);
    if (!this.#isEnded) return;
    this.abort();
    throw queryCanceled();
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
    if (registration === undefined) return;
    this.#registration = undefined;
    if (hasWrites) this.#registry.noteDeleted(registration);
    else yield* wait(this.#registry.end(registration, 'committed'));
  }

  /** Also settles a commit whose outcome is unknown. Does nothing after `afterCommit`. */
  abort(): void {
    this.#isEnded = true;
    if (this.#registration !== undefined)
      this.aborting = this.#registry.end(this.#registration, 'aborted');
    this.#registration = undefined;
  }
}

/** XID-3: stores `xmin` in all rows that the transaction has written in the span. */
function* stampSpan(txn: SessionTxn, span: Span, xmin: number, yielder: Yielder): Steps<void> {
  for (let { start } = span; ;) {
    const writes = yield* wait(txn.ownWrites({ start, end: span.end }, BATCH_BYTES));
    if (writes.length === 0) return;
    for (const { key, value } of writes) {
      // The first write of the row has recorded the table's schema version.
      if (value !== null) yield* wait(txn.put(key, withStamp(value, xmin), undefined));
      start = keyAfter(key);
    }
    yield* yielder.after(writes.length);
  }
}
