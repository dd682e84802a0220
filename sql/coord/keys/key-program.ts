/** An etcd transaction as a row program, which runs and commits in one request to the leader of the keys' range. */
import { must } from '../../../base/assert.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import type { BoundProgram, ProgramCommit, RowTxn } from '../../../base/kv/row-programs.ts';
import type { Key } from '../../../base/span.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { thenMaybe, type MaybePromise } from '../../../base/maybe-promise.ts';
import { run, type Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import { KeyError } from './key-errors.ts';
import { KeyTables } from './key-tables.ts';
import { KeyView } from './key-view.ts';
import { decodeOutcome, decodeProgram, encodeOutcome, encodeProgram } from './program-codec.ts';
import { ResponseSize } from './response-memory.ts';
import { LOCK_WAIT_MS } from './revision-row.ts';
import { evaluateTxn, hasChanges, type KeyTxn, type TxnOutcome } from './txn-evaluator.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limit on the previous values that a program returns. The leader has no memory reserved for them. */
export const PROGRAM_RESULT_BYTES_MAX = threshold(
  'key-program.PROGRAM_RESULT_BYTES_MAX',
  64 * 1024,
  128,
);

/**
 * Returns undefined if the transaction fails, changes nothing or returns too much. The gateway then evaluates it
 * itself.
 */
function* tryTxn(
  view: KeyView<RowTxn>,
  request: KeyTxn,
  bytesMax?: number,
): Steps<TxnOutcome | undefined> {
  try {
    const size = new ResponseSize(undefined, bytesMax);
    const outcome = yield* evaluateTxn(view, request, yield* view.revision(), size);
    return hasChanges(outcome) ? outcome : undefined;
  } catch (error) {
    if (error instanceof KvError || error instanceof KeyError) return undefined;
    throw error;
  }
}

export class KeyProgram implements BoundProgram {
  readonly keys: readonly Key[];
  readonly spans = [];
  readonly lockTimeoutMs = LOCK_WAIT_MS;
  /** False for a call whose response is only its revision. */
  readonly hasResult: boolean;
  readonly rightsTs: Timestamp | undefined;
  #outcome: TxnOutcome | undefined;
  readonly #tables: KeyTables;
  readonly #request: KeyTxn;

  constructor(tables: KeyTables, request: KeyTxn, rightsTs?: Timestamp) {
    this.rightsTs = rightsTs;
    this.keys = [tables.revisionKey];
    this.hasResult = request.isSingleCall !== true || wantsPrevious(request);
    this.#tables = tables;
    this.#request = request;
  }

  run(txn: RowTxn): MaybePromise<boolean> {
    const running = tryTxn(
      new KeyView(txn, this.#tables),
      this.#request,
      PROGRAM_RESULT_BYTES_MAX.value,
    );
    return thenMaybe(run(running), (outcome) => (this.#outcome = outcome) !== undefined);
  }

  encode(): Uint8Array {
    return encodeProgram(this.#tables, this.#request, this.hasResult);
  }

  /**
   * Returns the outcome of the run that has committed. If the reply was lost, it evaluates the transaction again on the
   * snapshot just below the commit, which is the state that the leader saw.
   */
  *outcomeOf(
    { ts, isLocal, result }: ProgramCommit,
    viewAt: (ts: Timestamp) => KeyView,
  ): Steps<TxnOutcome> {
    if (isLocal) return must(this.#outcome);
    if (result !== undefined) return decodeOutcome(result);
    const view = viewAt((ts - 1) as Timestamp);
    try {
      const outcome = yield* tryTxn(view, this.#request);
      if (outcome !== undefined) return outcome;
    } finally {
      view.txn.rollback();
    }
    throw new KvError('ambiguous', 'the transaction has committed, but its result was lost');
  }
}

function wantsPrevious({ success }: KeyTxn): boolean {
  const { requestPut, requestDeleteRange } = must(success[0]);
  return must(requestPut ?? requestDeleteRange).prevKv;
}

/** Runs the programs that other nodes send. This node need not serve etcd's API itself. */
export class PeerKeyPrograms {
  readonly #codecOf: (table: TableFence) => TableCodec;
  #tables: KeyTables | undefined;

  constructor(codecOf: (table: TableFence) => TableCodec) {
    this.#codecOf = codecOf;
  }

  *run(bytes: Uint8Array, txn: RowTxn): Steps<boolean | Uint8Array> {
    const { fences, hasResult, request } = decodeProgram(bytes);
    this.#tables = KeyTables.reusing(this.#tables, {
      keys: this.#codecOf(fences.keys),
      state: this.#codecOf(fences.state),
      leases: this.#codecOf(fences.leases),
    });
    const view = new KeyView(txn, this.#tables);
    const outcome = yield* tryTxn(view, request, PROGRAM_RESULT_BYTES_MAX.value);
    return outcome !== undefined && (!hasResult || encodeOutcome(outcome));
  }
}
