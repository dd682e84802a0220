/**
 * Decides whether a session may change a `fenced_by` table.
 *
 * A fencing token is needed, with one exception. pg_dump creates a table with its storage parameters before it loads
 * the rows, and a restore has no token. The exception gives no role a new right, because it is limited to the table's
 * owner, who could also reset the parameter. It cannot affect a lock holder, because the lock must be free.
 */
import { must } from '../../../base/assert.ts';
import type { KvTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import { fencedBy } from '../../catalog/tables/fenced-by.ts';
import { coordTable } from '../coord-tables.ts';
import type { LockGuard } from '../../exec/tables/lock-guard.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { CoordBlock } from '../coord-services.ts';

interface GuardContext {
  readonly block: CoordBlock | undefined;
  readonly settings: {
    readonly config: { readonly user: { readonly oid: number } };
    show(name: string): string;
  };
}

const BIGINT_MAX = 2n ** 63n - 1n;

export class SessionLockGuard implements LockGuard {
  readonly #ctx: GuardContext;
  /** The tables that a restore found empty. A dump that was made with `--inserts` loads them in many transactions. */
  #loading: Set<number> | undefined;

  constructor(ctx: GuardContext) {
    this.#ctx = ctx;
  }

  hasToken(lock: string): MaybePromise<boolean> {
    const { block } = this.#ctx;
    return block?.fencingTokens?.permits(block.txn, lock) ?? false;
  }

  *isRestoring(table: TableDescriptor, action: 'load' | 'drop'): Steps<boolean> {
    const { block, settings } = this.#ctx;
    // Every script of pg_dump and every connection of pg_restore starts with these settings.
    const hasSettingsOfDump =
      settings.show('check_function_bodies') === 'off' && settings.show('search_path') === '';
    if (block === undefined || !hasSettingsOfDump) return false;
    const { txn, catalog } = block;
    if (!privilegesOfRole(yield* catalog.roles(), settings.config.user.oid).owns(table))
      return false;
    const locks = yield* coordTable(catalog, 'locks');
    const lock = must(fencedBy(table));
    const grants = {
      start: locks.primaryKey([lock, 0n]),
      end: keyAfter(locks.primaryKey([lock, BIGINT_MAX])),
    };
    if (yield* hasRows(txn, grants, locks.fence)) return false;
    if (action === 'drop' || this.#loading?.has(table.id) === true) return true;
    const { span, fence } = codecOf(table);
    if (yield* hasRows(txn, span, fence)) return false;
    (this.#loading ??= new Set()).add(table.id);
    return true;
  }
}

function* hasRows(txn: KvTxn, span: Span, table: TableFence): Steps<boolean> {
  const cursor = txn.scan(span, table, { limit: 1 });
  try {
    return (yield* wait(cursor.next())) !== undefined;
  } finally {
    cursor.close();
  }
}
