/**
 * Historical reads (AS OF SYSTEM TIME) within a statement. Each clause gets its own transaction at that time, and its
 * own view of the catalog. History is immutable, so these reads do not depend on where the statement's own transaction
 * is serialized, and cannot make it abort.
 *
 * The current schema is tried first, because it is cached and has usually not changed. The historical schema is read
 * only if a schema fence reports a mismatch, if a name no longer resolves, or for the privileges of that time.
 */
import { type Steps, wait } from '../../../base/steps.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { AsOf } from '../../parser/ast/ast.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { SessionContext } from '../state/session-context.ts';
import { openSystemRows } from '../catalog/system-rows.ts';
import { type AsOfSource, asOfTimestamp } from './as-of-time.ts';
import { IS_MISSING } from './newer-snapshot.ts';
import { lacksPastChecks } from './snapshot-rights.ts';

/** The transaction and catalog of one AS OF SYSTEM TIME clause. */
export interface HistoricalRead {
  readonly reads: SessionTxn;
  readonly catalog: TxnCatalog;
  readonly openSystemRows: SessionContext['openSystemRows'];
}

export class HistoricalReads {
  /** One entry per clause, in the order of the clauses. */
  readonly all: readonly HistoricalRead[];
  readonly #ctx: SessionContext;

  constructor(ctx: SessionContext, clauses: readonly AsOf[], source: AsOfSource) {
    this.#ctx = ctx;
    const { kv, catalogCache } = ctx.shared;
    const { txnMaxBytes } = ctx.settings.config;
    const times = clauses.map((clause) => asOfTimestamp(ctx, clause, source));
    this.all = times.map((asOf) => {
      const reads = kv.begin({ txnMaxBytes, signal: ctx.signal, asOf, rights: ctx.rights });
      const catalog = new TxnCatalog(reads, kv, catalogCache, ctx, true);
      return { reads, catalog, openSystemRows: () => openSystemRows(ctx, reads, catalog) };
    });
  }

  /**
   * Checks that each relation had, at the time being read, the schema and the privileges that the plan assumes.
   * Returns false if the statement must be planned again.
   */
  *matchesSchema(plan: Plan): Steps<boolean> {
    const unchecked = this.all.filter(({ catalog }) => lacksPastChecks(this.#ctx, catalog, plan));
    for (const { catalog } of unchecked) catalog.useSnapshot();
    if (unchecked.length > 0) return false;
    for (const { asOf, fence, key } of plan.past) {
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

/** Plans a statement, repeating until the plan matches the schema at each time that it reads. */
export function* planForHistoricalSchema(
  past: HistoricalReads | undefined,
  plan: () => Steps<Plan>,
): Steps<Plan> {
  for (;;) {
    const made = yield* plan();
    if (past === undefined || (yield* past.matchesSchema(made))) return made;
  }
}

/**
 * Handles a binding error in a historical read. If the missing name may have existed at the time being read, switches
 * the catalogs to that time so that the caller can bind again. Otherwise throws the error.
 */
export function fallBackToHistoricalSchema(error: SqlError, catalogs: readonly TxnCatalog[]): void {
  const newest = catalogs.filter((catalog) => !catalog.isAtSnapshot);
  if (catalogs.length === 0 || !IS_MISSING.has(error.sqlState)) throw error;
  if (newest.length === 0) {
    throw error.with({
      hint: error.hint ?? 'Names are resolved in the schema as it was at the requested time.',
    });
  }
  for (const catalog of newest) catalog.useSnapshot();
}
