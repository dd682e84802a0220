/**
 * Wraps a single-row statement as a `RowProgram`, which the key-value layer runs at the row's leader or at commit. For
 * another node, the program is encoded as:
 *
 *   plan key, table id and version
 *   each parameter: 0 for NULL, or 1 and its binary format
 *   start times of the transaction and the statement, name of the time zone
 *
 * Older releases neither send nor read the last line. Their leaders refuse a program that uses the clock, and one with
 * RETURNING, for which they plan no row program.
 *
 * A program that the leader refuses is not sent there again for a number of executions, which doubles with each
 * refusal. Most refusals are caused by the statement itself and would recur.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { ByteDecodeError, ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { CheckedWrites, WriteRecorder } from '../../../base/kv/checked-writes.ts';
import type { KvTxn, RowProgram, TableFence } from '../../../base/kv/kv-client.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Execution } from '../../plan/execution.ts';
import type { Plan, NewRow, PlannedProgram, PlannedWrite } from '../../plan/statement-planner.ts';
import { decodeBinary, encodeBinary } from '../../types/binary-format.ts';
import { programContext } from '../evaluation/no-session.ts';
import type { ProgramClock } from '../evaluation/no-session.ts';
import { readRow, writeRow } from '../../exec/spill/datum-codec.ts';
import { resolveTimeZone } from '../../types/zones/zone-names.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { rowBytes } from '../../types/datum-size.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';

const SKIPPED_MAX = 1024;
/**
 * Programs with a longer key are not sent to other nodes. Such a text rarely repeats, so its plan is unlikely to be
 * cached there.
 */
const PLAN_KEY_MAX = 4096;
/** A leader refuses a program from another node whose RETURNING row is larger. */
const RESULT_BYTES_MAX = 1 << 20;

/** Tracks which row programs are worth sending to the leader, with exponential backoff after a refusal. */
export class LeaderRunBackoff {
  readonly #misses = new WeakMap<PlannedWrite, { skip: number; next: number }>();

  isWorthTrying(program: PlannedWrite): boolean {
    return (this.#misses.get(program)?.skip ?? 0) === 0;
  }

  /** Counts an execution that skipped the leader because of the backoff. */
  noteSkipped(program: PlannedWrite): void {
    const missed = this.#misses.get(program);
    if (missed !== undefined && missed.skip > 0) missed.skip--;
  }

  /** Records the result of sending a program to the leader. */
  note(program: PlannedWrite, isDone: boolean): void {
    if (isDone) {
      this.#misses.delete(program);
      return;
    }
    const missed = this.#misses.get(program);
    // If several concurrent attempts are refused, only the first extends the backoff.
    if (missed !== undefined && missed.skip > 0) return;
    const next = missed?.next ?? 1;
    this.#misses.set(program, { skip: next, next: Math.min(2 * next, SKIPPED_MAX) });
  }
}

export interface ProgramParts {
  readonly plan: Plan;
  readonly program: PlannedProgram;
  /** The key of the plan in any node's plan cache. Undefined if the program must not leave this session. */
  readonly planKey: string | undefined;
  readonly parameters: readonly Datum[];
  readonly clock: ProgramClock;
  /** Builds the execution context for the transaction in which the program runs. */
  readonly executionIn: (txn: KvTxn) => Execution;
  readonly lockTimeoutMs: number;
}

export class SentProgram implements RowProgram, LeaderWrite {
  readonly table: TableFence;
  readonly lockTimeoutMs: number;
  readonly hasResult: boolean;
  /** The RETURNING row of the latest run, here or at the leader. Only the latest run can commit. */
  row: Row = NO_ROW;
  commitTs = TS_ZERO;
  readonly #parts: ProgramParts;
  #runs = 0;

  constructor(parts: ProgramParts) {
    this.table = parts.program.table;
    this.lockTimeoutMs = parts.lockTimeoutMs;
    this.hasResult = parts.plan.columns !== undefined;
    this.#parts = parts;
  }

  get program(): LeaderWrite['program'] {
    return this;
  }

  onCommitted(ts: Timestamp): void {
    this.commitTs = ts;
  }

  run(txn: KvTxn): MaybePromise<boolean> {
    return this.#run(() => this.#parts.executionIn(txn));
  }

  repeat(txn: KvTxn): MaybePromise<boolean> {
    const { executionIn, clock } = this.#parts;
    const { signal } = new AbortController();
    return this.#run(() => ({ ...executionIn(txn), signal, evalContext: programContext(clock) }));
  }

  #run(execution: () => Execution): MaybePromise<boolean> {
    const run = ++this.#runs;
    return thenMaybe(runProgram(this.#parts.program, execution), (row) => {
      // An abandoned run may still finish, if it was waiting for a worker process.
      if (run === this.#runs) this.row = row ?? NO_ROW;
      return row !== undefined;
    });
  }

  encode(): Uint8Array | undefined {
    const { planKey, program } = this.#parts;
    if (planKey === undefined || !program.mayLeave || planKey.length > PLAN_KEY_MAX)
      return undefined;
    return encodeProgram(planKey, this.#parts);
  }

  setResult(bytes: Uint8Array): void {
    this.#runs++;
    this.row = readRow(new ByteReader(bytes));
  }
}

/** A write that is ready to be sent to its leader. `commitTs` and the RETURNING row are set once it has committed. */
export interface LeaderWrite {
  readonly program: RowProgram & { readonly commitTs: Timestamp };
  readonly row: Row;
}

/**
 * Runs an INSERT on the assumption that it violates no constraint, which its leader will check. Returns undefined if it
 * fails anyway.
 */
export function checkedInsertOf(
  table: TableFence,
  newRow: NewRow,
  executionIn: (txn: KvTxn) => Execution,
): MaybePromise<LeaderWrite | undefined> {
  if (!newRow.mayBeValid) return undefined;
  const recorder = new WriteRecorder(table);
  const execution = executionIn(recorder);
  return thenMaybe(
    runProgram(newRow, () => execution),
    (row) => row && { program: new CheckedWrites(recorder, execution.lock.timeoutMs), row },
  );
}

/**
 * Runs a row program, and returns its RETURNING row if it changed a row. An expected error gives undefined, and is
 * raised again when the gateway runs the statement as a transaction.
 */
export function runProgram(
  program: Pick<PlannedProgram, 'run'>,
  execution: () => Execution,
): MaybePromise<Row | undefined> {
  try {
    const row = program.run(execution());
    return row instanceof Promise ? row.catch(failed) : row;
  } catch (error) {
    return failed(error);
  }
}

function failed(error: unknown): Row | undefined {
  if (error instanceof SqlError || error instanceof KvError) return undefined;
  if (error instanceof SchemaMismatch || error instanceof ByteDecodeError) return undefined;
  throw error;
}

/* ---------- encoding ---------- */

/** Encodes a RETURNING row for `SentProgram.setResult`. Returns false if it is too large. */
export function encodeResult(row: Row): Uint8Array | false {
  if (rowBytes(row) > RESULT_BYTES_MAX) return false;
  const out = new ByteWriter(64);
  writeRow(out, row);
  return out.copy();
}

function encodeProgram(
  planKey: string,
  { plan, program, parameters, clock }: ProgramParts,
): Uint8Array {
  const { table } = program;
  const types = plan.parameterTypes;
  const out = new ByteWriter(256);
  out.text(planKey);
  out.varint(table.tableId);
  out.varint(table.version);
  out.varint(parameters.length);
  for (let i = 0; i < parameters.length; i++) {
    const datum = parameters[i] ?? null;
    const type = types[i];
    out.u8(datum === null || type === undefined ? 0 : 1);
    if (datum === null || type === undefined) continue;
    const start = out.beginSized();
    encodeBinary(type, datum, out);
    out.endSized(start);
  }
  out.f64(Number(clock.transactionMicros));
  out.f64(Number(clock.statementMicros));
  out.text(clock.timeZone.name);
  return out.copy();
}

/**
 * An encoded row program. The constructor decodes the plan key and the table, and may throw `ByteDecodeError`. The
 * parameters can be decoded only once the plan is found.
 */
export class ReceivedProgram {
  readonly planKey: string;
  readonly table: TableFence;
  readonly #reader: ByteReader;

  constructor(bytes: Uint8Array) {
    const reader = new ByteReader(bytes);
    this.planKey = reader.text();
    this.table = { tableId: reader.varint(), version: reader.varint() };
    this.#reader = reader;
  }

  /**
   * Decodes the parameters. Throws `ByteDecodeError` for malformed bytes, and `SqlError` for a value that is invalid
   * for its type.
   */
  parameters(types: readonly SqlType[]): Datum[] {
    const reader = this.#reader;
    if (reader.varint() !== types.length)
      throw new ByteDecodeError('the number of parameters does not match the plan');
    const values: Datum[] = [];
    for (const type of types) {
      if (reader.u8() === 0) values.push(null);
      else {
        const value = reader.sized();
        values.push(decodeBinary(type, value.raw(value.remaining)));
      }
    }
    return values;
  }

  /** Decodes the clock, which follows the parameters. Returns undefined if there is none, or its zone is unknown. */
  clock(): ProgramClock | undefined {
    const reader = this.#reader;
    if (reader.remaining === 0) return undefined;
    const transactionMicros = BigInt(Math.trunc(reader.f64()));
    const statementMicros = BigInt(Math.trunc(reader.f64()));
    const timeZone = resolveTimeZone(reader.text());
    return timeZone && { transactionMicros, statementMicros, timeZone };
  }
}
