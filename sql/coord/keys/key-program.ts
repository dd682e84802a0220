/** An etcd transaction as a row program, which runs and commits in one request to the leader of the keys' range. */
import { must } from '../../../base/assert.ts';
import type { KvTxn, RowProgram, TableFence } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { thenMaybe, type MaybePromise } from '../../../base/maybe-promise.ts';
import { run, type Steps } from '../../../base/steps.ts';
import { TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import { codecOf, type TableCodec } from '../../exec/tables/table-codec.ts';
import { KeyError } from './key-errors.ts';
import { KeyTables } from './key-tables.ts';
import { KeyView } from './key-view.ts';
import { decodeOutcome, decodeProgram, encodeOutcome, encodeProgram } from './program-codec.ts';
import { ResponseSize } from './response-memory.ts';
import { LOCK_WAIT_MS } from './revision-row.ts';
import { evaluateTxn, hasChanges, type KeyTxn, type TxnOutcome } from './txn-evaluator.ts';

/** Limit on the previous values that a program returns. The leader has no memory reserved for them. */
export const PROGRAM_RESULT_BYTES_MAX = 64 * 1024;

/**
 * Returns undefined if the transaction fails, changes nothing or returns too much. The gateway then evaluates it
 * itself.
 */
function* tryTxn(view: KeyView, request: KeyTxn, bytesMax?: number): Steps<TxnOutcome | undefined> {
  try {
    const size = new ResponseSize(undefined, bytesMax);
    const outcome = yield* evaluateTxn(view, request, yield* view.revision(), size);
    return hasChanges(outcome) ? outcome : undefined;
  } catch (error) {
    if (error instanceof KvError || error instanceof KeyError) return undefined;
    throw error;
  }
}

export class KeyProgram implements RowProgram {
  readonly table: TableFence;
  readonly lockTimeoutMs = LOCK_WAIT_MS;
  /** False for a call whose response is only its revision. `outcome` may then stay undefined. */
  readonly hasResult: boolean;
  outcome: TxnOutcome | undefined;
  commitTs = TS_ZERO;
  readonly #tables: KeyTables;
  readonly #request: KeyTxn;
  readonly #viewAt: (ts: Timestamp) => KeyView;

  constructor(tables: KeyTables, request: KeyTxn, viewAt: (ts: Timestamp) => KeyView) {
    this.table = tables.keys.fence;
    this.hasResult = request.isSingleCall !== true || wantsPrevious(request);
    this.#tables = tables;
    this.#request = request;
    this.#viewAt = viewAt;
  }

  run(txn: KvTxn): MaybePromise<boolean> {
    return run(this.#evaluate(new KeyView(txn, this.#tables), PROGRAM_RESULT_BYTES_MAX));
  }

  encode(): Uint8Array {
    return encodeProgram(this.#tables, this.#request, this.hasResult);
  }

  onCommitted(ts: Timestamp): void {
    this.commitTs = ts;
  }

  setResult(bytes: Uint8Array): void {
    this.outcome = decodeOutcome(bytes);
  }

  /**
   * The transaction that the gateway offers has no commit timestamps and does not show own writes, so it is not used.
   */
  async repeat(): Promise<boolean> {
    const view = this.#viewAt((this.commitTs - 1) as Timestamp);
    try {
      return await run(this.#evaluate(view));
    } finally {
      view.txn.rollback();
    }
  }

  *#evaluate(view: KeyView, bytesMax?: number): Steps<boolean> {
    this.outcome = yield* tryTxn(view, this.#request, bytesMax);
    return this.outcome !== undefined;
  }
}

function wantsPrevious({ success }: KeyTxn): boolean {
  const { requestPut, requestDeleteRange } = must(success[0]);
  return must(requestPut ?? requestDeleteRange).prevKv;
}

export interface ProgramCatalog {
  cached(id: number): Descriptor | undefined;
  /** Reads the newest descriptor into the node's cache. */
  load(id: number): Promise<void>;
}

/** Runs the programs that other nodes send. This node need not serve etcd's API itself. */
export class PeerKeyPrograms {
  readonly #catalog: ProgramCatalog;
  readonly #loading = new Set<number>();
  #tables: KeyTables | undefined;

  constructor(catalog: ProgramCatalog) {
    this.#catalog = catalog;
  }

  run(bytes: Uint8Array, txn: KvTxn): MaybePromise<boolean | Uint8Array> {
    const { fences, hasResult, request } = decodeProgram(bytes);
    const keys = this.#codecOf(fences.keys);
    const state = this.#codecOf(fences.state);
    const leases = this.#codecOf(fences.leases);
    if (keys === undefined || state === undefined || leases === undefined) return false;
    this.#tables = KeyTables.reusing(this.#tables, { keys, state, leases });
    return thenMaybe(
      run(tryTxn(new KeyView(txn, this.#tables), request, PROGRAM_RESULT_BYTES_MAX)),
      (outcome) => outcome !== undefined && (!hasResult || encodeOutcome(outcome)),
    );
  }

  /** A descriptor that is not cached is loaded for later programs. */
  #codecOf({ tableId, version }: TableFence): TableCodec | undefined {
    const table = this.#catalog.cached(tableId);
    if (table?.kind === 'table' && table.version >= version)
      return table.version === version ? codecOf(table) : undefined;
    if (this.#loading.has(tableId)) return undefined;
    this.#loading.add(tableId);
    void this.#catalog
      .load(tableId)
      .catch((error: unknown) => {
        if (!(error instanceof KvError)) throw error;
      })
      .finally(() => this.#loading.delete(tableId));
    return undefined;
  }
}
