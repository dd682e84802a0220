/**
 * LOCK TABLE. A table is locked through its schema fence, on which every writer holds a shared lock. Any two modes that
 * conflict in PostgreSQL also conflict here, and so do a few others. Plain reads never wait for a table lock: they see
 * the table as it was before.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { LockTable } from '../../parser/ast/ast-statement.ts';
import { lockOptions } from '../run/execution.ts';
import { requireLockPrivilege } from './privilege-checks.ts';
import type { SessionContext, CatalogContext } from '../state/session-context.ts';
import { findTable } from '../catalog/table-lookup.ts';
import { requireTransactionBlock } from './block-checks.ts';
import { childIdsOf } from '../../catalog/partitions/inheritance-tree.ts';

/** Maps PostgreSQL's lock modes to lock strengths. Statements that change rows hold `share`. */
const STRENGTHS: Readonly<Record<string, LockStrength>> = {
  'access share': 'key share',
  'row share': 'key share',
  'row exclusive': 'share',
  'share update exclusive': 'no key update',
  share: 'no key update',
  'share row exclusive': 'no key update',
  exclusive: 'update',
  'access exclusive': 'update',
};

export function* lockTables(
  ctx: CatalogContext & Pick<SessionContext, 'routines'>,
  statement: LockTable,
): Steps<string> {
  const block = requireTransactionBlock(ctx, 'LOCK TABLE');
  const { txn } = block;
  const strength = STRENGTHS[statement.mode];
  if (strength === undefined) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, `unrecognized lock mode ${statement.mode}`);
  }
  const how = {
    ...lockOptions(ctx),
    strength,
    wait: statement.nowait ? 'nowait' : 'block',
  } as const;
  for (const name of statement.tables) {
    const table = yield* findTable(ctx, name);
    requireLockPrivilege(ctx, table, statement.mode);
    if (isSystemRelation(table)) continue;
    try {
      // The set grows during the loop, as child tables are found.
      const ids = new Set([table.id]);
      for (const tableId of ids) {
        yield* wait(ctx.shared.kv.contention.noteLocking(tableId, 'explicit'));
        yield* wait(txn.lockTable(tableId, how));
        block.tableLocks = [...block.tableLocks, { tableId, mode: lockModeName(statement.mode) }];
        const locked = yield* block.catalog.byId(tableId);
        // Writers lock only their partition, even if they name the parent (RANGE-7). So ONLY must lock it too.
        if (locked?.kind !== 'table' || (name.only === true && !locked.family?.definition))
          continue;
        for (const id of childIdsOf(locked)) ids.add(id);
      }
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'lock_not_available') throw error;
      throw new SqlError(
        SQLSTATE.LOCK_NOT_AVAILABLE,
        `could not obtain lock on relation "${table.name}"`,
        { cause: error },
      );
    }
  }
  return 'LOCK TABLE';
}

/** Converts a lock mode to its name in `pg_locks`, such as `share update exclusive` to `ShareUpdateExclusiveLock`. */
function lockModeName(words: string): string {
  return `${words.replaceAll(/(?:^| )(.)/g, (_, letter: string) => letter.toUpperCase())}Lock`;
}
