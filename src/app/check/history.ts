/**
 * The history format: the requests that clients sent to a database and the responses they got, one JSON object per
 * line.
 *
 *   {"process": 3, "type": "invoke", "time": 1200, "ops": [["append", "x", 7], ["r", "x", null]]}
 *   {"process": 3, "type": "ok",     "time": 1850, "ops": [["append", "x", 7], ["r", "x", [1, 7]]]}
 *
 * A process has one transaction open at a time. `ok` means that the transaction committed, and `fail` that it did not
 * and never will. `info` means that the outcome is unknown. The process may then continue under the same number or a
 * new one.
 *
 * Times are integers in any unit on a single clock. The client reads it before sending the request and after receiving
 * the response.
 *
 * The operations are `append` to a list, `w` to write a register, and `r` to read either. A read's value is null in
 * `invoke`, and for an empty list or register. Values written to a key must be unique, and a key is always a list or
 * always a register.
 */
import { QuorateError } from '../../../base/errors.ts';

export type Scalar = string | number;
export type Operation =
  | readonly ['append' | 'w', string, Scalar]
  | readonly ['r', string, readonly Scalar[] | Scalar | null];

export interface HistoryEvent {
  readonly process: number;
  readonly type: 'invoke' | 'ok' | 'fail' | 'info';
  readonly time: number;
  readonly ops: readonly Operation[];
}

export class HistoryError extends QuorateError<'history'> {
  override readonly name = 'HistoryError';

  constructor(message: string) {
    super('history', message);
  }
}

/** A transaction as its client saw it. */
export interface Transaction {
  /** The transaction's position in invocation order, starting at 0. */
  readonly id: number;
  readonly process: number;
  readonly invokedAt: number;
  /** When the commit was acknowledged. Infinity if the transaction failed or its outcome is unknown. */
  completedAt: number;
  outcome: 'ok' | 'fail' | 'info';
  ops: readonly Operation[];
}

const TYPES = new Set(['invoke', 'ok', 'fail', 'info']);

/** Parses one line of a history. Throws `HistoryError` if it is malformed. */
export function parseEvent(line: string, lineNumber: number): HistoryEvent {
  const bad = (why: string): HistoryError => new HistoryError(`line ${lineNumber}: ${why}`);
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    throw bad('not JSON');
  }
  const event = value as Partial<HistoryEvent> | null;
  if (typeof event !== 'object' || event === null) throw bad('not an object');
  if (!Number.isSafeInteger(event.process)) throw bad('"process" is not an integer');
  if (!TYPES.has(event.type ?? '')) throw bad('"type" is not invoke, ok, fail or info');
  if (!Number.isSafeInteger(event.time)) throw bad('"time" is not an integer');
  if (!Array.isArray(event.ops)) throw bad('"ops" is not an array');
  for (const op of event.ops as readonly unknown[]) {
    if (!isOperation(op)) throw bad(`not an operation: ${JSON.stringify(op)}`);
  }
  return event as HistoryEvent;
}

function isOperation(op: unknown): op is Operation {
  if (!Array.isArray(op) || op.length !== 3 || typeof op[1] !== 'string') return false;
  const [kind, , value] = op as readonly unknown[];
  if (kind === 'append' || kind === 'w') return isScalar(value);
  return kind === 'r' && (value === null || isScalar(value) || isScalars(value));
}

const isScalar = (value: unknown): boolean =>
  typeof value === 'string' || typeof value === 'number';
const isScalars = (value: unknown): boolean => Array.isArray(value) && value.every(isScalar);

/** Pairs each invocation with its completion to form transactions. */
export class TransactionCollector {
  readonly transactions: Transaction[] = [];
  readonly #open = new Map<number, Transaction>();

  add(event: HistoryEvent): void {
    const { process, type, time, ops } = event;
    const open = this.#open.get(process);
    if (type === 'invoke') {
      if (open !== undefined) {
        throw new HistoryError(
          `process ${process} invokes a transaction at ${time} while its previous one is still open`,
        );
      }
      const id = this.transactions.length;
      const txn: Transaction = {
        id,
        process,
        invokedAt: time,
        completedAt: Infinity,
        outcome: 'info',
        ops,
      };
      this.transactions.push(txn);
      this.#open.set(process, txn);
      return;
    }
    if (open === undefined) {
      throw new HistoryError(
        `process ${process} completes a transaction at ${time} that it has not invoked`,
      );
    }
    if (time < open.invokedAt) {
      throw new HistoryError(
        `process ${process} completes a transaction at ${time}, before it invoked it`,
      );
    }
    this.#open.delete(process);
    open.outcome = type;
    if (type === 'ok') {
      open.completedAt = time;
      open.ops = ops;
    }
  }
}
