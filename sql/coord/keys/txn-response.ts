/**
 * Builds the response to a transaction from its outcome. A range is read from the state before the transaction,
 * overlaid with the writes of the earlier operations. After a commit, that state is the snapshot just below its
 * timestamp.
 */
import { must } from '../../../base/assert.ts';
import { spanContains } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import type {
  DeleteRangeRequest,
  KeyValue,
  PutRequest,
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from './key-requests.ts';
import { UNCOMMITTED, type KeyTables } from './key-tables.ts';
import { RangeResult, type OwnWrites } from './range-reader.ts';
import type { ResponseSize } from './response-memory.ts';
import { afterPut, type TxnOutcome } from './txn-evaluator.ts';

/** Fills a range's result. It ignores `own` if the request names a past revision. */
export type RangeSource = (result: RangeResult, own: OwnWrites | undefined) => Steps<void>;

export class TxnResponder {
  readonly #tables: KeyTables;
  readonly #outcome: TxnOutcome;
  readonly #commitRevision: number;
  readonly #read: RangeSource;
  readonly #size: ResponseSize;
  /** The revision of the store after the operations so far. */
  #revision: number;
  #own: OwnWrites | undefined;
  #branchCount = 0;
  #writeCount = 0;

  constructor(
    tables: KeyTables,
    outcome: TxnOutcome,
    commitRevision: number,
    read: RangeSource,
    size: ResponseSize,
  ) {
    this.#tables = tables;
    this.#outcome = outcome;
    this.#commitRevision = commitRevision;
    this.#read = read;
    this.#size = size;
    this.#revision = outcome.base;
  }

  *respond(request: TxnRequest, isNested = false): Steps<TxnResponse> {
    const succeeded = must(this.#outcome.branches[this.#branchCount++]);
    const responses: ResponseOp[] = [];
    for (const op of succeeded ? request.success : request.failure)
      responses.push(yield* this.#respondTo(op));
    // etcd leaves the header of a nested transaction empty.
    return { header: { revision: isNested ? 0 : this.#revision }, succeeded, responses };
  }

  *#respondTo(op: RequestOp): Steps<ResponseOp> {
    if (op.requestRange !== undefined) return yield* this.#range(op.requestRange);
    if (op.requestPut !== undefined) return this.#put(op.requestPut);
    if (op.requestDeleteRange !== undefined) return this.#delete(op.requestDeleteRange);
    return { responseTxn: yield* this.respond(must(op.requestTxn), true) };
  }

  *#range(request: RangeRequest): Steps<ResponseOp> {
    const result = new RangeResult(request, this.#size);
    yield* this.#read(result, this.#own);
    return { responseRange: result.response(this.#revision) };
  }

  #put(request: PutRequest): ResponseOp {
    const [previous] = must(this.#outcome.writes[this.#writeCount++]).previous;
    const next = this.#committed(afterPut(request, previous));
    this.#noteChange().puts.set(this.#tables.rowKey(request.key), next);
    const prevKv = request.prevKv ? previous : undefined;
    return { responsePut: { header: { revision: this.#revision }, prevKv } };
  }

  #delete(request: DeleteRangeRequest): ResponseOp {
    const { count, previous } = must(this.#outcome.writes[this.#writeCount++]);
    if (count > 0) {
      const span = this.#tables.spanOf(request);
      const { puts, deleted } = this.#noteChange();
      deleted.push(span);
      for (const key of puts.keys()) if (spanContains(span, key)) puts.delete(key);
    }
    const header = { revision: this.#revision };
    const prevKvs = previous.map((kv) => this.#committed(kv));
    return { responseDeleteRange: { header, deleted: count, prevKvs } };
  }

  #noteChange(): OwnWrites {
    this.#revision = this.#commitRevision;
    return (this.#own ??= { puts: new Map(), deleted: [] });
  }

  #committed(kv: KeyValue): KeyValue {
    if (kv.modRevision !== UNCOMMITTED) return kv;
    const modRevision = this.#commitRevision;
    const createRevision = kv.createRevision === UNCOMMITTED ? modRevision : kv.createRevision;
    return { ...kv, createRevision, modRevision };
  }
}
