/** The event history of an `explore` run, and the extraction of transactions from it. */
import type { Answer, Request } from '../connection.ts';
import { DatabaseError } from '../database-error.ts';
import type { Fault } from './plan.ts';

export interface Exchange {
  readonly client: string;
  /** Numbers the client's sessions. The shared session is 0. */
  readonly session: number;
  readonly node: number;
  readonly request: Request;
  /** Undefined until the answer arrives. */
  answer: Answer | undefined;
  /** Whether the answer ended the client's transaction, by commit, rollback or loss of the connection. */
  isLast: boolean;
}

export type HistoryEvent =
  | Fault
  | { readonly kind: 'sent' | 'answered'; readonly exchange: Exchange }
  | { readonly kind: 'threw'; readonly client: string; readonly error: unknown };

/** A transaction block or autocommit statement that has committed or may have committed. */
export interface Transaction {
  readonly exchanges: readonly Exchange[];
  /** `begin` and `end` are positions in the history. `end` is `Infinity` if the outcome is unknown. */
  readonly begin: number;
  readonly end: number;
}

interface WrappedError {
  readonly cause?: unknown;
  readonly driverError?: unknown;
  readonly parent?: unknown;
  readonly meta?: { readonly driverAdapterError?: unknown };
  readonly originalCode?: string;
}

const CAUSES_MAX = 10;
/** SQLSTATEs caused by faults or concurrency: connection errors, transaction rollbacks and unavailable nodes. */
const TRANSIENT_ERRORS = /^(08|40|57P|58000)/;
/** The transient errors after which the transaction has certainly not committed. */
const CERTAINLY_ABORTED = ['40001', '40P01', '08001'];

/** Returns true for a transient error that every application must be prepared for. */
export function isTransientError(error: unknown): error is DatabaseError {
  return error instanceof DatabaseError && TRANSIENT_ERRORS.test(error.code);
}

/** Identifies an exchange's session among those of all clients. */
export function sessionKeyOf({ client, session }: Exchange): string {
  return `${session} ${client}`;
}

/**
 * Returns true if `error` is a transient error or wraps one. Applications and Drizzle put the original in `cause`,
 * TypeORM in `driverError`, and Sequelize in `parent`. Prisma keeps only its SQLSTATE, as
 * `meta.driverAdapterError.cause.originalCode`.
 */
export function isCausedByTransientError(error: unknown, depth = 0): boolean {
  if (typeof error !== 'object' || error === null || depth > CAUSES_MAX) return false;
  const { cause, driverError, parent, meta, originalCode } = error as WrappedError;
  if (isTransientError(error) || TRANSIENT_ERRORS.test(originalCode ?? '')) return true;
  return isCausedByTransientError(
    cause ?? driverError ?? parent ?? meta?.driverAdapterError,
    depth + 1,
  );
}

export function transactionsOf(history: readonly HistoryEvent[]): Transaction[] {
  const open = new Map<string, { readonly exchanges: Exchange[]; readonly begin: number }>();
  const transactions: Transaction[] = [];
  for (const [at, event] of history.entries()) {
    if (event.kind !== 'sent' && event.kind !== 'answered') continue;
    const { exchange } = event;
    const key = sessionKeyOf(exchange);
    const begun = open.getOrInsertComputed(key, () => ({ exchanges: [], begin: at }));
    if (event.kind === 'sent') begun.exchanges.push(exchange);
    else if (exchange.isLast) {
      open.delete(key);
      const { error, results = [] } = exchange.answer ?? {};
      if (isTransientError(error) && !CERTAINLY_ABORTED.includes(error.code)) {
        if (mayCommit(begun.exchanges)) transactions.push({ ...begun, end: Infinity });
      } else if (error === undefined && results.at(-1)?.tag !== 'ROLLBACK') {
        transactions.push({ ...begun, end: at });
      }
    }
  }
  return transactions;
}

/** Returns true if the transaction's last statement, whose outcome is unknown, could have committed it. */
function mayCommit(exchanges: readonly Exchange[]): boolean {
  const text = exchanges.at(-1)?.request.text ?? '';
  if (/\b(commit|end)\b/i.test(text)) return true;
  return exchanges.length === 1 && !/^\s*(begin|start|rollback|abort)\b/i.test(text);
}
