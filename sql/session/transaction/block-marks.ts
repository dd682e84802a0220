/** The earlier states of a transaction block, to which a savepoint or a replay returns. */
import type { KvMark } from '../../../base/kv/kv-txn.ts';
import type { DeferredMark } from '../../exec/constraints/deferred-constraints.ts';
import type { CatalogMark } from '../../catalog/store/txn-catalog.ts';
import type { TableLock } from '../../activity/known-session.ts';
import type { Settings, SettingsMark } from '../settings/settings.ts';

export interface SavepointRecord extends BlockMark {
  readonly name: string;
  readonly mark: KvMark;
  readonly bytes: number;
}

/** The state of a transaction block that a rollback restores, apart from its reads and writes. */
export interface BlockMark {
  readonly settings: SettingsMark;
  readonly isReadOnly: boolean;
  readonly catalog: CatalogMark;
  /** Number of advisory locks taken before the mark. */
  readonly advisoryCount: number;
  readonly deferred: DeferredMark;
  /** Number of cursors declared before the mark. */
  readonly portalCount: number;
  /** Number of LISTEN, UNLISTEN and NOTIFY actions queued before the mark. */
  readonly notificationCount: number;
  readonly tableLocks: readonly TableLock[];
  /** Number of fencing tokens accepted before the mark. */
  readonly tokenCount: number;
  /** Number of large object descriptors opened before the mark. */
  readonly openedCount: number;
}

/** The state of a transaction block before its first query, to which a retry or a replay returns. */
export interface BlockStart {
  readonly isExplicit: boolean;
  readonly isReadOnly: boolean;
  readonly savepoints: readonly SavepointRecord[];
}

/** Returns the start of the implicit block that the next statement may begin. */
export function startOutsideBlock(settings: Settings): BlockStart {
  const isReadOnly = settings.config.isDefaultReadOnly;
  return { isExplicit: false, isReadOnly, savepoints: [] };
}
