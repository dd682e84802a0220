/**
 * SHOW NODES, ALTER NODE and ALTER CLUSTER. A change is recorded immediately, outside the session's transaction. The
 * cluster then carries it out in the background.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { AlterCluster, AlterNode, FinalizeUpgrade } from '../../parser/ast/ast-schema.ts';
import { clusterReplicaCountOf } from '../../objects/table/storage-parameters.ts';
import { BOOL, INT4, TEXT } from '../../types/sql-type.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { ResultSink } from '../session-api.ts';
import { requireNoTransactionBlock } from './block-checks.ts';
import { requireSuperuser } from './privilege-checks.ts';
import type { PrivilegeContext, SessionWith } from '../state/session-context.ts';

export const NODE_COLUMNS: readonly ResultColumn[] = [
  { name: 'node_id', type: INT4, tableId: 0, columnNumber: 0 },
  { name: 'locality', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'is_up', type: BOOL, tableId: 0, columnNumber: 0 },
  { name: 'address', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'state', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'replicas', type: INT4, tableId: 0, columnNumber: 0 },
  { name: 'leaders', type: INT4, tableId: 0, columnNumber: 0 },
];

export function* showNodes(ctx: SessionWith<'shared.kv'>, sink: ResultSink): Steps<string> {
  const nodes = yield* wait(ctx.shared.kv.cluster.showNodes());
  sink.columns(NODE_COLUMNS);
  for (const { nodeId, locality, isUp, address, state, replicas, leaders } of nodes) {
    yield* wait(sink.row([nodeId, locality ?? null, isUp, address, state, replicas, leaders]));
  }
  return 'SHOW';
}

export function* alterCluster(
  ctx: PrivilegeContext & SessionWith<'block' | 'shared.kv'>,
  statement: AlterNode | AlterCluster | FinalizeUpgrade,
): Steps<string> {
  requireSuperuser(ctx);
  const tag = statement.kind === 'alter node' ? 'ALTER NODE' : 'ALTER CLUSTER';
  requireNoTransactionBlock(ctx, tag);
  const { membership } = ctx.shared.kv.cluster;
  if (statement.kind === 'finalize upgrade') {
    yield* wait(membership.finalizeUpgrade());
    return tag;
  }
  if (statement.kind === 'alter cluster') {
    yield* wait(membership.setCopies(clusterReplicaCountOf(statement.parameters)));
    return tag;
  }
  const { nodeId, isLeaving, isReplaced } = statement;
  yield* wait(
    isLeaving ? membership.decommission(nodeId, { isReplaced }) : membership.recommission(nodeId),
  );
  return tag;
}
