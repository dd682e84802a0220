/**
 * What a statement reads of the past (AS OF SYSTEM TIME): for each of its clauses a transaction that is at that time, and
 * the catalog as it was. What has happened stays as it was, so what is read there is the same wherever the statement's own
 * transaction ends up in the order of all, and no reason for it to fail.
 *
 * The schema of today mostly is that of the time, and is at hand; the old one is read where it is not: a fence says so,
 * or a name that stands for nothing any more.
 */
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { SessionTxn } from '../../../src/kv/kv-client.ts';
import { SchemaMismatch } from '../../../src/kv/kv-errors.ts';
import { TxnCatalog } from '../../catalog/txn-catalog.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AsOf } from '../../parser/ast.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { SessionContext } from '../session-context.ts';
import { openSystemRows } from '../system-rows.ts';
import type { AsOfSource } from './past-time.ts';
import { pastTime } from './past-time.ts';

/** Of one clause. */
export interface PastRead {
  readonly reads: SessionTxn;
  readonly catalog: TxnCatalog;
  readonly openSystemRows: SessionContext['openSystemRows'];
}

export class PastReads {
  /** By the index of the clause. */
  readonly all: readonly PastRead[];

  constructor(ctx: SessionContext, clauses: readonly AsOf[], source: AsOfSource) {
    const { kv, catalogCache } = ctx.shared;
    const { txnMaxBytes } = ctx.settings.config;
    const times = clauses.map((clause) => pastTime(ctx, clause, source));
    this.all = times.map((asOf) => {
      const reads = kv.begin({ txnMaxBytes, signal: ctx.signal, asOf });
      const catalog = new TxnCatalog(reads, kv, catalogCache, ctx, true);
      return { reads, catalog, openSystemRows: () => openSystemRows(ctx, catalog) };
    });
  }

  /** False: some relation had another schema than the one planned with, and the statement is to be planned again. */
  *fits({ past }: Plan): Steps<boolean> {
    for (const { asOf, fence, key } of past) {
      const { reads, catalog } = this.all[asOf] ?? {};
      try {
        yield* wait(reads?.get(key, fence));
      } catch (error) {
        if (!(error instanceof SchemaMismatch) || catalog?.isAtSnapshot !== false) throw error;
        catalog.useSnapshot();
        return false;
      }
    }
    return true;
  }

  close(): void {
    for (const { reads } of this.all) reads.rollback();
  }
}

/** A plan whose relations were as it reads them. */
export function* fitting(past: PastReads | undefined, plan: () => Steps<Plan>): Steps<Plan> {
  for (;;) {
    const made = yield* plan();
    if (past === undefined || (yield* past.fits(made))) return made;
  }
}

/** Of names that stand for nothing. */
const IS_MISSING: ReadonlySet<string> = new Set([
  SQLSTATE.UNDEFINED_TABLE,
  SQLSTATE.UNDEFINED_COLUMN,
  SQLSTATE.UNDEFINED_OBJECT,
  SQLSTATE.INVALID_SCHEMA_NAME,
]);

/**
 * Returns if a name may have stood for something at a time that the statement reads: the old schema is looked at from
 * now on. Else throws the error.
 */
export function lookBack(error: SqlError, catalogs: readonly TxnCatalog[]): void {
  const newest = catalogs.filter((catalog) => !catalog.isAtSnapshot);
  if (catalogs.length === 0 || !IS_MISSING.has(error.sqlState)) throw error;
  if (newest.length === 0) {
    throw error.with({ hint: error.hint ?? 'The names are those of the time that is read.' });
  }
  for (const catalog of newest) catalog.useSnapshot();
}
