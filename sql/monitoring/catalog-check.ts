/** Runs the catalog consistency check on all databases, for `quorate_check_catalog()` and `quorate doctor`. */
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { Steps } from '../../base/steps.ts';
import { run } from '../../base/steps.ts';
import { CatalogCache } from '../catalog/store/catalog-cache.ts';
import { databasesOf } from '../catalog/roles/databases.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import { catalogProblems } from '../ddl/consistency-check.ts';
import { KINDS } from '../objects/all-kinds.ts';
import type { CatalogContext } from '../session/state/session-context.ts';
import { withCatalog } from '../session/catalog/table-lookup.ts';
import { LongWork, type LongWorkPorts } from '../../base/long-work.ts';

export interface CatalogProblem extends SystemRow {
  readonly datname: string;
  readonly problem: string;
}

const TXN_BYTES = 1 << 20;

function* problemsOfAll(own: TxnCatalog): Steps<CatalogProblem[]> {
  const found: CatalogProblem[] = [];
  for (const { oid, name } of databasesOf(yield* own.roles())) {
    const problems = yield* catalogProblems(KINDS, own.ofDatabase(oid));
    found.push(...problems.map((problem) => ({ datname: name, problem })));
  }
  return found;
}

/** Checks the catalogs as the session's transaction sees them. */
export async function catalogProblemRows(ctx: CatalogContext): Promise<CatalogProblem[]> {
  return run(withCatalog(ctx, (catalog) => catalog.withoutReadSet(problemsOfAll(catalog))));
}

/** Checks the catalogs without a session. */
export async function checkCatalogs(
  kv: KvClient,
  env: LongWorkPorts,
  signal: AbortSignal,
): Promise<CatalogProblem[]> {
  const txn = kv.begin({ txnMaxBytes: TXN_BYTES, signal });
  const work = new LongWork(env);
  const pauseIfDue = (): Promise<void> | undefined => run(work.yieldNow()) ?? undefined;
  try {
    return await run(
      problemsOfAll(new TxnCatalog(txn, kv, new CatalogCache(), { signal, pauseIfDue })),
    );
  } finally {
    txn.rollback();
  }
}
