/** Gives a session's transaction access to the large objects of its database, and chooses the OIDs of new ones. */
import { must } from '../../../base/assert.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { run, wait, type Steps } from '../../../base/steps.ts';
import { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { LargeObjectStore } from '../../objects/large-object/store.ts';
import {
  createTables,
  findTables,
  findTablesInTxn,
  type LargeObjectTables,
} from '../../objects/large-object/tables.ts';
import { lockOptions, schemaLockOptions } from '../run/execution.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

const CREATION_BYTES = 1 << 20;
/** The range of the OIDs that are chosen automatically. Some clients keep an OID in a signed 32-bit integer. */
const OIDS = { first: 2 ** 24, end: 2 ** 31 };
const OID_TRIES_MAX = 1000;

/** Returns undefined if the database has never had a large object. That fact then joins the read set. */
export function* existingStore(
  ctx: SessionContext,
  block = ctx.ensureBlock(),
): Steps<LargeObjectStore | undefined> {
  const tables = (yield* findTables(block.catalog)) ?? (yield* findTablesInTxn(block.catalog));
  if (tables === undefined) block.hasSeenNoLargeObjects = true;
  return tables && storeOf(ctx, block, tables);
}

function storeOf(
  ctx: SessionContext,
  block: TransactionBlock,
  tables: LargeObjectTables,
): LargeObjectStore {
  block.routineAccessCount++;
  const yieldIfDue = (): Steps<void> => {
    ctx.signal.throwIfAborted();
    return wait(ctx.pauseIfDue());
  };
  return new LargeObjectStore(tables, { txn: block.txn, lock: lockOptions(ctx), yieldIfDue });
}

/** Returns the store for a new object. A separate transaction creates its tables, so that creators do not conflict. */
export function* ensureStore(ctx: SessionContext): Steps<LargeObjectStore> {
  const block = ctx.ensureBlock();
  const found = yield* findTables(block.catalog);
  if (found !== undefined) return storeOf(ctx, block, found);
  const { kv, catalogCache } = ctx.shared;
  const objectIds = ctx.shared.objectIds.forSession(ctx.signal);
  const { txn, catalog } = block;
  const lock = schemaLockOptions(ctx);
  if (catalog.hasChanged || block.hasSeenNoLargeObjects) {
    // The block has the catalog in its read set, so it would conflict with a separate transaction.
    // That remains so after a rollback to a savepoint.
    block.hasSeenNoLargeObjects = true;
    yield* createTables(catalog, txn, objectIds, lock);
  } else {
    const options = {
      txnMaxBytes: CREATION_BYTES,
      signal: ctx.signal,
      retry: 'ambiguous',
    } as const;
    yield* wait(
      runTransaction(kv, options, async (own) => {
        await run(createTables(new TxnCatalog(own, kv, catalogCache, ctx), own, objectIds, lock));
      }),
    );
    const conflict = txn.snapshotTs === undefined ? undefined : yield* wait(txn.tryAdvance());
    if (conflict !== undefined) throw conflict;
  }
  catalog.refresh();
  return must(yield* existingStore(ctx));
}

/** The OID that each node tries next. */
const nextOids = new WeakMap<KvClient, number>();

/**
 * Finds an unused OID. Each node counts up from a random one, and starts elsewhere when it meets an object. Creators
 * therefore share no counter, and different nodes write to different ranges.
 */
export function* unusedOid(
  { shared: { kv, env }, recorder }: SessionContext,
  store: LargeObjectStore,
): Steps<number> {
  const next = (): number => {
    let oid = nextOids.get(kv) ?? OIDS.end;
    if (oid === OIDS.end)
      oid = OIDS.first + Math.floor(env.random.next() * (OIDS.end - OIDS.first));
    nextOids.set(kv, oid + 1);
    return oid;
  };
  for (let tries = 0; tries < OID_TRIES_MAX; tries++) {
    const oid = recorder.draw('large object', next);
    if ((yield* store.find(oid)) === undefined) return oid;
    nextOids.delete(kv);
  }
  const hint = 'Remove large objects that are no longer needed with lo_unlink.';
  throw new SqlError(
    SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
    'could not find an unused OID for a large object',
    { hint },
  );
}
