/**
 * Runs etcd's transactions. One that names only single keys runs as a row program. If the leader refuses that, the
 * usual reason is that the transaction fails or writes nothing, which a snapshot read confirms without delaying any
 * writer. Everything else is an ordinary transaction that first locks the revision row.
 */
import { must } from '../../../base/assert.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { ChangedRights, KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { Compacted, KeyError } from './key-errors.ts';
import { KeyProgram, PROGRAM_RESULT_BYTES_MAX } from './key-program.ts';
import type { KeyCaller, KeyReads } from './key-reads.ts';
import type { RequestOp, TxnResponse } from './key-requests.ts';
import type { KeyView } from './key-view.ts';
import { readRange, type OwnWrites, type RangeResult } from './range-reader.ts';
import type { TxnSummary } from './request-checks.ts';
import { isOverloaded, memoryToSend, ResponseSize } from './response-memory.ts';
import { lockRevisionRow } from './revision-row.ts';
import type { StorePorts } from './store-ports.ts';
import { evaluateTxn, hasChanges, type KeyTxn, type TxnOutcome } from './txn-evaluator.ts';
import { TxnResponder } from './txn-response.ts';
import type { ProgramCommit } from '../../../base/kv/row-programs.ts';
import type { RightsCheck } from '../../../base/kv/revocations.ts';

const TRIES_MAX = 50;

/** An evaluated transaction. `ts` is its commit timestamp if it has changes, and otherwise its snapshot. */
interface Evaluated {
  readonly outcome: TxnOutcome;
  readonly ts: Timestamp;
}

interface TxnCall {
  readonly request: KeyTxn;
  readonly summary: TxnSummary;
  readonly caller: KeyCaller;
  readonly rights: RightsCheck | undefined;
  /** The previous values in the outcome of the last evaluation. */
  readonly previous: ResponseSize;
}

export class KeyWrites {
  readonly #ports: StorePorts;
  readonly #reads: KeyReads;

  constructor(ports: StorePorts, reads: KeyReads) {
    this.#ports = ports;
    this.#reads = reads;
  }

  /** `summary` is the result of `checkTxn`. After any error except an ambiguous one, nothing was written. */
  *txn(
    request: KeyTxn,
    summary: TxnSummary,
    caller: KeyCaller,
    rights?: RightsCheck,
  ): Steps<TxnResponse> {
    const call = { request, summary, caller, rights, previous: new ResponseSize(caller.memory) };
    const isProgram = summary.writes && summary.fitsProgram;
    if (isProgram && summary.keepsValues)
      caller.memory?.add(memoryToSend(PROGRAM_RESULT_BYTES_MAX.value));
    const program = isProgram ? yield* this.#tryProgram(call) : 'refused';
    if (typeof program === 'object') return program;
    if (program === 'refused' && (isProgram || !summary.writes)) {
      const unchanged = yield* this.#tryAtSnapshot(call);
      if (unchanged !== undefined) return unchanged;
      const second = yield* this.#tryProgram(call);
      if (typeof second === 'object') return second;
    }
    const evaluated = yield* this.#retrying(caller, rights, (view) => this.#runLocked(view, call));
    return yield* this.#respond(call, evaluated);
  }

  /** Records the revision below which reads and watches fail. Returns the current revision. */
  compact(revision: number, caller: KeyCaller, rights?: RightsCheck): Steps<number> {
    return this.#retrying(caller, rights, (view) => this.#recordCompaction(view, revision));
  }

  *#recordCompaction(view: KeyView<SessionTxn>, revision: number): Steps<number> {
    const { txn, tables } = view;
    const current = yield* this.#readRevision(view);
    const compacted = yield* view.compacted();
    if (revision <= compacted) throw new Compacted(compacted);
    if (revision > current) throw new KeyError('future_revision');
    yield* wait(txn.put(tables.compactedKey, tables.encodeCompacted(revision), tables.state.fence));
    yield* wait(txn.commit());
    return current;
  }

  *#tryProgram(call: TxnCall): Steps<TxnResponse | 'refused' | 'blocked'> {
    const { kv, signal } = this.#ports;
    const program = new KeyProgram(this.#reads.tables, call.request, call.rights?.verifiedTs);
    let commit: ProgramCommit | undefined;
    try {
      commit = yield* wait(kv.runAtLeader(program, signal));
    } catch (error) {
      if (error instanceof KvError && error.code === 'lock_timeout') return 'blocked';
      throw error;
    }
    if (commit === undefined) return 'refused';
    const { ts } = commit;
    if (program.hasResult)
      return yield* this.#respond(call, {
        outcome: yield* program.outcomeOf(commit, this.#viewAt),
        ts,
      });
    const header = { revision: this.#reads.noteRevision(ts) };
    const response = call.summary.puts
      ? { responsePut: { header } }
      : { responseDeleteRange: { header, deleted: 1, prevKvs: [] } };
    return { header, succeeded: true, responses: [response] };
  }

  readonly #viewAt = (ts: Timestamp): KeyView => this.#reads.begin(this.#ports.signal, ts);

  /** Returns undefined if the transaction would write. */
  *#tryAtSnapshot(call: TxnCall): Steps<TxnResponse | undefined> {
    const view = this.#reads.begin(call.caller.signal, undefined, call.rights);
    try {
      const outcome = yield* this.#evaluate(view, call);
      if (hasChanges(outcome)) return undefined;
      return yield* this.#responder(call, outcome, outcome.base, view).respond(call.request);
    } finally {
      view.txn.rollback();
    }
  }

  *#runLocked(view: KeyView<SessionTxn>, call: TxnCall): Steps<Evaluated> {
    const { txn, tables } = view;
    yield* lockRevisionRow(txn, tables);
    const outcome = yield* this.#evaluate(view, call);
    return { outcome, ts: hasChanges(outcome) ? yield* wait(txn.commit()) : must(txn.snapshotTs) };
  }

  *#evaluate(view: KeyView, { request, summary, previous }: TxnCall): Steps<TxnOutcome> {
    const base = yield* this.#readRevision(view);
    previous.clear();
    const outcome = yield* evaluateTxn(view, request, base, previous);
    if (!summary.readsPast) return outcome;
    const compacted = yield* view.compacted();
    for (const { requestRange } of operationsOf(request, [...outcome.branches])) {
      if (requestRange !== undefined && requestRange.revision > 0)
        this.#reads.checkRevision(requestRange.revision, base, compacted);
    }
    return outcome;
  }

  /** The revision stays out of the read set, so that a write of unrelated keys is no conflict. */
  *#readRevision(view: KeyView): Steps<number> {
    const { readCount } = view.txn;
    const revision = yield* view.revision();
    view.txn.forgetReads({ readCount });
    return this.#reads.noteRevision(revision);
  }

  *#retrying<T>(
    caller: KeyCaller,
    rights: RightsCheck | undefined,
    work: (view: KeyView<SessionTxn>) => Steps<T>,
  ): Steps<T> {
    for (let tries = 1; ; tries++) {
      const view = this.#reads.begin(caller.signal, undefined, rights);
      try {
        return yield* work(view);
      } catch (error) {
        const mayRetry = error instanceof KvError && error.retry !== 'never';
        const isOutdated = error instanceof SchemaMismatch || error instanceof ChangedRights;
        if (!mayRetry || isOutdated || tries === TRIES_MAX) throw error;
      } finally {
        view.txn.rollback();
      }
    }
  }

  *#respond(call: TxnCall, { outcome, ts }: Evaluated): Steps<TxnResponse> {
    const isCommitted = hasChanges(outcome);
    if (isCommitted) this.#reads.noteRevision(ts);
    const outcomeBytes = call.caller.memory?.usedBytes;
    const view = this.#viewAt(isCommitted ? ((ts - 1) as Timestamp) : ts);
    try {
      for (;;) {
        try {
          return yield* this.#responder(call, outcome, ts, view).respond(call.request);
        } catch (error) {
          // The call cannot start again after its commit, but its ranges can be read again.
          if (!isCommitted || !isOverloaded(error)) throw error;
          if (!(yield* wait(must(call.caller.memory).wait(outcomeBytes)))) throw error;
        }
      }
    } catch (error) {
      if (!isCommitted || !(error instanceof KvError || error instanceof KeyError)) throw error;
      const message = `the transaction has committed, but its ranges could not be read: ${error.message}`;
      throw new KvError('ambiguous', message, undefined, error);
    } finally {
      view.txn.rollback();
    }
  }

  #responder(call: TxnCall, outcome: TxnOutcome, revision: number, view: KeyView): TxnResponder {
    const read = (result: RangeResult, own: OwnWrites | undefined): Steps<void> =>
      result.request.revision > 0
        ? this.#reads.readPast(result, call.caller.signal)
        : readRange(view, result, own);
    const size = new ResponseSize(call.caller.memory);
    return new TxnResponder(view.tables, outcome, revision, read, size);
  }
}

/** Returns the operations that ran. It consumes `branches`. */
function operationsOf(request: KeyTxn, branches: boolean[]): RequestOp[] {
  return (branches.shift() === true ? request.success : request.failure).flatMap((op) =>
    op.requestTxn === undefined ? op : operationsOf(op.requestTxn, branches),
  );
}
