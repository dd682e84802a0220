/** Binds a change to the arguments of one execution, so that the key-value layer can run it at a leader or defer it. */
import type { NodeId } from '../../base/ids.ts';
import { tableSpan } from '../../base/kv/keyspace.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvTxn, TableFence } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type {
  BoundProgram,
  DeferrableProgram,
  ProgramCommit,
  RowTxn,
} from '../../base/kv/row-programs.ts';
import { must } from '../../base/assert.ts';
import { ByteReader } from '../../base/bytes.ts';
import { abandon, isPromise, type MaybePromise } from '../../base/maybe-promise.ts';
import { prefixSpan, type Key, type Span } from '../../base/span.ts';
import { run, wait, type Steps } from '../../base/steps.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { NO_ROW } from '../compile/frame.ts';
import { SqlError } from '../errors/sql-error.ts';
import { EvaluationWait } from '../exec/evaluation-wait.ts';
import { readRow } from '../exec/spill/datum-codec.ts';
import { uniqueKeysOf } from '../exec/tables/row-entries.ts';
import type { Row } from '../types/datum.ts';
import type { ChangeEncoder } from './change-codec.ts';
import type { ChangeArguments, CompiledChange, Decision } from './row-change.ts';
import { applyInsert, encodeInsert, fitsOneRequest } from './row-effects.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import type { RowWrite } from '../exec/scan-tally.ts';
import { type LargeValueReader, wantedOf, wholeValues } from '../../base/kv/whole-rows.ts';
import { NeedsLargeValues } from '../types/unfetched-value.ts';
import { isFarFromOverflow } from './increments.ts';

export interface LeaderWrite extends BoundProgram {
  /** Returns the RETURNING row of the run that has committed. */
  resultOf(commit: ProgramCommit): MaybePromise<Row>;
  /** Valid after `resultOf`. If the reply was lost, an upsert may count as an insertion. */
  readonly kind: RowWrite;
}

export interface Sender {
  readonly kv: Pick<KvClient, 'begin' | 'largeValues'>;
  readonly encoder: () => ChangeEncoder;
  /** Resolves the names in the change's triggers. */
  readonly searchPath: readonly string[];
  readonly rightsTs: Timestamp | undefined;
}

const NONE: readonly never[] = [];

/** Returns undefined if the change is known to fail, or is too large for one request. */
export function leaderWriteOf(
  compiled: CompiledChange,
  args: ChangeArguments,
  sender: Sender,
): LeaderWrite | undefined {
  if (compiled.change.kind !== 'insert') return new BoundChange(compiled, args, sender);
  const row = must(args.row);
  try {
    const decision = compiled.inserted(row, uniqueKeysOf(compiled.codec, row), args);
    if (!decision.mayBeValid || !fitsOneRequest(decision)) return undefined;
    const result = compiled.returning.evaluate(row, args.frame);
    return new BoundInsert(compiled.codec.keyFence, decision, args, result, sender);
  } catch (error) {
    if (error instanceof SqlError || error instanceof EvaluationWait) return undefined;
    throw error;
  }
}

/** An INSERT almost always finds its keys unused and its referenced rows present. The leader only checks that. */
class BoundInsert implements LeaderWrite {
  readonly keys: readonly Key[];
  readonly spans = NONE;
  readonly kind = 'insert';
  readonly lockTimeoutMs: number;
  readonly rightsTs: Timestamp | undefined;
  readonly #table: TableFence;
  readonly #decision: Decision;
  readonly #args: ChangeArguments;
  readonly #result: Row;

  constructor(
    table: TableFence,
    decision: Decision,
    args: ChangeArguments,
    result: Row,
    sender: Sender,
  ) {
    this.keys = [...decision.writes, ...decision.present].map(({ key }) => key);
    this.lockTimeoutMs = args.lock.timeoutMs;
    this.rightsTs = sender.rightsTs;
    this.#table = table;
    this.#decision = decision;
    this.#args = args;
    this.#result = result;
  }

  run(txn: RowTxn): MaybePromise<boolean> {
    return applyInsert(txn, this.#table, this.#decision);
  }

  encode(): Uint8Array {
    return encodeInsert(this.#table, this.#decision);
  }

  resultOf(): Row {
    for (const { indexOid, link } of this.#decision.present)
      this.#args.countScans(link.to, indexOid, 1);
    return this.#result;
  }
}

export class BoundChange implements LeaderWrite, DeferrableProgram {
  readonly table: TableFence;
  readonly keys: readonly Key[];
  readonly lockTimeoutMs: number;
  readonly rightsTs: Timestamp | undefined;
  readonly #compiled: CompiledChange;
  readonly #args: ChangeArguments;
  readonly #sender: Sender;
  /** The RETURNING row of the latest run on this node that did not wait. */
  #result = NO_ROW;
  #leader: NodeId | undefined;

  constructor(compiled: CompiledChange, args: ChangeArguments, sender: Sender) {
    const { codec } = compiled;
    const { key, row } = args;
    const unique = row === undefined ? [must(key)] : uniqueKeysOf(codec, row);
    this.table = codec.fence;
    this.keys = unique.length > 0 ? unique : [codec.primaryKey(must(row))];
    this.lockTimeoutMs = args.lock.timeoutMs;
    this.rightsTs = sender.rightsTs;
    this.#compiled = compiled;
    this.#args = args;
    this.#sender = sender;
  }

  get kind(): RowWrite {
    return this.#args.write;
  }

  get spans(): readonly Span[] {
    const { change, codec, assignedIndexes, assignedLinks } = this.#compiled;
    const { links, row } = this.#args;
    const indexes = change.kind === 'delete' ? codec.indexes : assignedIndexes;
    if (indexes.length + links.length === 0) return NONE;
    const checked = links.filter((_, i) => row !== undefined || assignedLinks.includes(i));
    return [
      ...indexes.map(({ prefix }) => prefixSpan(prefix)),
      ...checked.map(({ to }) => tableSpan(storageIdOf(to))),
    ];
  }

  run(txn: RowTxn): MaybePromise<boolean> {
    try {
      const row = this.#compiled.run(txn, this.#args);
      if (isPromise(row)) return row.then((found) => found !== undefined, failed);
      this.#result = row ?? NO_ROW;
      return row !== undefined;
    } catch (error) {
      return failed(error);
    }
  }

  wouldChange(value: Uint8Array): boolean {
    return this.#tryOn(value) !== undefined;
  }

  tryIncrement(value: Uint8Array): Uint8Array | undefined {
    const { change, counterLimits } = this.#compiled;
    // A session with a `lock_timeout` expects a limit on its waits, and those of a sealed COMMIT have none.
    if (counterLimits === undefined || this.lockTimeoutMs > 0) return undefined;
    const decision = this.#tryOn(value);
    if (decision?.before === undefined) return undefined;
    if (!isFarFromOverflow(change, counterLimits, decision.before, decision.row)) return undefined;
    return decision.writes.find(({ key }) => key === this.keys[0])?.value ?? undefined;
  }

  /** Returns undefined unless the change would succeed on a row with this value. */
  #tryOn(value: Uint8Array): Decision | undefined {
    const key = must(this.keys[0]);
    if (wantedOf(key, value, this.#compiled.fence).length > 0) return undefined;
    try {
      const decision = this.#compiled.changed({ key, value }, null, this.#args);
      if (!isPromise(decision)) return decision && fitsOneRequest(decision) ? decision : undefined;
      abandon(decision);
    } catch (error) {
      if (!(error instanceof NeedsLargeValues)) failed(error);
    }
    return undefined;
  }

  encode(leader: NodeId | undefined): Uint8Array | undefined {
    const { encoder, searchPath } = this.#sender;
    this.#leader = leader;
    return encoder().encode(this.#args, this.#args.triggers ? searchPath : NONE, leader);
  }

  noteBodyKnown(isKnown: boolean): void {
    if (this.#leader === undefined) return;
    const { knownAt } = this.#sender.encoder();
    if (isKnown) knownAt.add(this.#leader);
    else knownAt.delete(this.#leader);
  }

  resultOf({ ts, isLocal, result }: ProgramCommit): MaybePromise<Row> {
    if (isLocal) return this.#result;
    if (result === undefined)
      return this.#compiled.returning.isEmpty ? this.#result : run(this.#recover(ts));
    const reader = new ByteReader(result);
    const row = readRow(reader);
    if (reader.remaining > 0) this.#args.write = 'update';
    return row;
  }

  /**
   * Computes the result again after the reply was lost. The program read the newest state in the step that gave it its
   * timestamp, so that state is the snapshot just below the timestamp. A program that another node can run depends only
   * on that state and on its arguments. As a check, its writes must equal those that were committed.
   */
  *#recover(ts: Timestamp): Steps<Row> {
    // The statement has committed, so it can no longer be canceled.
    const { signal } = new AbortController();
    const at = (asOf: number): KvTxn =>
      this.#sender.kv.begin({
        txnMaxBytes: 0,
        signal,
        asOf: asOf as Timestamp,
        skipsRowLocks: true,
      });
    const [before, after] = [at(ts - 1), at(ts)];
    let cause: unknown;
    try {
      const { row, writes = [] } = (yield* wait(this.#compiled.decide(before, this.#args))) ?? {};
      const [keys, values] = [
        writes.map(({ key }) => key),
        writes.map(({ value }) => value ?? undefined),
      ];
      const reader: LargeValueReader = {
        largeValues: (all) => this.#sender.kv.largeValues(all, signal),
      };
      const written = yield* wait(wholeValues(reader, keys, values, undefined));
      const stored = yield* wait(after.getMany(keys, undefined));
      if (row && written.every((value, i) => isSame(value, stored[i])))
        return yield* wait(this.#compiled.returning.valuesOf(row, this.#args.frame));
    } catch (error) {
      if (!(error instanceof SqlError || error instanceof KvError)) throw error;
      cause = error;
    } finally {
      before.rollback();
      after.rollback();
    }
    const message =
      'the statement has committed, but the row that it returned was lost and could not be read again';
    throw new KvError('ambiguous', message, undefined, cause);
  }
}

function isSame(one: Uint8Array | undefined, other: Uint8Array | undefined): boolean {
  return one === undefined || other === undefined
    ? one === other
    : Buffer.compare(one, other) === 0;
}

/** The statement raises its error again when it runs as an ordinary transaction. */
function failed(error: unknown): false {
  if (error instanceof SqlError) return false;
  throw error;
}
