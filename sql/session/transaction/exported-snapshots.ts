/**
 * `pg_export_snapshot()` and SET TRANSACTION SNAPSHOT. The exporting transaction pins its snapshot and lists it in its
 * session's report to other nodes. The importer asks the node that the identifier names, so only the snapshot of an
 * open transaction can be imported. The importer then continues as a historical transaction at that timestamp: it is
 * read-only, and the privilege rules of AS OF SYSTEM TIME apply.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { sessionsOfNode } from '../../activity/peer-sessions.ts';
import { modesOf } from '../settings/transaction-modes.ts';
import type { ExportedSnapshot } from '../../activity/known-session.ts';
import type { SessionWith } from '../state/session-context.ts';

const ID_PATTERN = /^([0-9A-F]{8})-[0-9A-F]+-[0-9A-F]{16}$/;
/** How often the exporter's node is asked before it counts as unreachable. */
const ATTEMPTS_MAX = 6;

export function* exportSnapshot(
  ctx: SessionWith<'ensureBlock' | 'settings' | 'shared.env' | 'shared.kv'>,
): Steps<string> {
  const block = ctx.ensureBlock();
  block.isFresh = false;
  if (block.hasSavepoints) {
    const message = 'cannot export a snapshot from a subtransaction';
    throw new SqlError(SQLSTATE.ACTIVE_SQL_TRANSACTION, message);
  }
  if (block.exported !== undefined) return block.exported.id;
  const ts = yield* wait(block.txn.pinSnapshot());
  const isSerializable = modesOf(ctx).isolation === 'serializable';
  block.exported = { id: snapshotId(ctx, ts), ts, isSerializable, isReadOnly: block.isReadOnly };
  return block.exported.id;
}

export function snapshotId(
  { shared }: SessionWith<'shared.env' | 'shared.kv'>,
  ts: Timestamp,
): string {
  const node = shared.kv.nodeId.toString(16).padStart(8, '0');
  const random = Buffer.from(shared.env.random.bytes(8)).toString('hex');
  return `${node}-${ts.toString(16)}-${random}`.toUpperCase();
}

/** Checks that the session may import the snapshot `id`, and returns its timestamp. */
export function* findSnapshot(
  ctx: SessionWith<
    'block' | 'settings' | 'signal' | 'shared.catalogCache' | 'shared.kv' | 'shared.sessions'
  >,
  id: string,
): Steps<Timestamp> {
  const { block } = ctx;
  if (block !== undefined && (!block.isFresh || block.hasSavepoints)) {
    const message = 'SET TRANSACTION SNAPSHOT must be called before any query';
    throw new SqlError(SQLSTATE.ACTIVE_SQL_TRANSACTION, message);
  }
  const { isolation, readOnly } = modesOf(ctx);
  if (isolation !== 'serializable' && isolation !== 'repeatable read') {
    throw notSupported(
      'a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ',
    );
  }
  const { snapshot, database } = yield* askExporter(ctx, id);
  if (isolation === 'serializable' && !snapshot.isSerializable) {
    throw notSupported(
      'a serializable transaction cannot import a snapshot from a non-serializable transaction',
    );
  }
  if (isolation === 'serializable' && snapshot.isReadOnly && readOnly !== true) {
    throw notSupported(
      'a non-read-only serializable transaction cannot import a snapshot from a read-only transaction',
    );
  }
  if (database !== ctx.shared.catalogCache.database) {
    throw notSupported('cannot import a snapshot from a different database');
  }
  return snapshot.ts;
}

function* askExporter(
  { shared, signal }: SessionWith<'signal' | 'shared.kv' | 'shared.sessions'>,
  id: string,
): Steps<{ readonly snapshot: ExportedSnapshot; readonly database: number | undefined }> {
  const node = Number.parseInt(ID_PATTERN.exec(id)?.[1] ?? '', 16) as NodeId;
  const isMember = shared.kv.nodes().some(({ nodeId }) => nodeId === node);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const sessions = isMember ? yield* wait(sessionsOfNode(shared, node)) : [];
    signal.throwIfAborted();
    if (sessions === undefined) continue;
    for (const { transaction, slotSnapshot, database } of sessions) {
      const snapshot = transaction?.exported ?? slotSnapshot;
      if (snapshot?.id === id) return { snapshot, database };
    }
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `invalid snapshot identifier: "${id}"`);
  }
  throw new KvError('unavailable', `node ${node}, which exported the snapshot, does not respond`);
}
