/** Derives from the nodes' statuses where an upgrade stands, and which nodes can return to the previous release. */
import type { NodeStatus, QueriedNode } from './status.ts';

/**
 * - `finalized`: the cluster version is the newest release of any node.
 * - `mixed`: some nodes run an older release.
 * - `held`: a node holds back automatic finalization.
 * - `pending`: the cluster finalizes the upgrade once all members are up and run the new release.
 */
type UpgradePhase = 'finalized' | 'mixed' | 'held' | 'pending';

interface NodeProgress {
  readonly nodeId: number;
  /** Null if the node has not reported its status. */
  readonly version: number | null;
  /** The older release that can open the node's directory, or null if none can or it is unknown. */
  readonly canReturnTo: number | null;
  readonly isHolding: boolean;
  readonly summary: string;
}

export interface UpgradeProgress {
  readonly phase: UpgradePhase;
  readonly clusterVersion: number;
  /** The newest release of any node that has reported its status. */
  readonly targetVersion: number;
  readonly summary: string;
  readonly nodes: readonly NodeProgress[];
}

/** Returns undefined if no node has reported its status. */
export function upgradeProgressOf(
  queried: readonly Pick<QueriedNode, 'status'>[],
): UpgradeProgress | undefined {
  const statuses = queried.flatMap(({ status }) => status ?? []);
  if (statuses.length === 0) return undefined;
  const clusterVersion = Math.max(...statuses.map((status) => status.clusterVersion));
  const targetVersion = Math.max(...statuses.map(({ version }) => version));
  const ids = new Set(
    statuses.flatMap((status) => [status, ...status.peers]).map(({ nodeId }) => nodeId),
  );
  const nodes = [...ids]
    .toSorted((a, b) => a - b)
    .map((id) => {
      const status = statuses.find(({ nodeId }) => nodeId === id);
      return nodeProgressOf(id, status, clusterVersion);
    });
  const phase = clusterVersion >= targetVersion ? 'finalized' : openPhaseOf(nodes, targetVersion);
  const summary = summaryOf(phase, targetVersion, clusterVersion);
  return { phase, clusterVersion, targetVersion, summary, nodes };
}

function openPhaseOf(nodes: readonly NodeProgress[], targetVersion: number): UpgradePhase {
  if (nodes.some(({ version }) => version !== null && version < targetVersion)) return 'mixed';
  return nodes.some(({ isHolding }) => isHolding) ? 'held' : 'pending';
}

function summaryOf(phase: UpgradePhase, targetVersion: number, clusterVersion: number): string {
  const open = `upgrade to version ${targetVersion} is not finalized (cluster version ${clusterVersion})`;
  switch (phase) {
    case 'finalized':
      return `cluster version ${clusterVersion} is final, and no node that answered runs a newer version`;
    case 'mixed':
      return `${open}: some nodes run an older version`;
    case 'held':
      return `${open}: run "quorate upgrade finalize" once every node runs version ${targetVersion}`;
    case 'pending':
      return `${open}: unless a node holds it back, it ends once every node is up and runs version ${targetVersion}`;
  }
}

function nodeProgressOf(
  nodeId: number,
  status: NodeStatus | undefined,
  clusterVersion: number,
): NodeProgress {
  if (status === undefined) {
    const summary = `node ${nodeId}  version unknown: it was not asked, or did not answer`;
    return { nodeId, version: null, canReturnTo: null, isHolding: false, summary };
  }
  const { version, storedFormat, autoFinalize } = status;
  const isOpen = clusterVersion < version;
  const canReturnTo = isOpen && storedFormat < version ? storedFormat : null;
  const isPrepared = isOpen && storedFormat === version;
  const summary = [
    `node ${nodeId}  version ${version}`,
    ...(canReturnTo === null ? [] : [`can return to version ${canReturnTo}`]),
    ...(isPrepared ? ['cannot return until all members confirm that none has finalized'] : []),
    ...(autoFinalize ? [] : ['auto-finalize off']),
  ].join('  ');
  return { nodeId, version, canReturnTo, isHolding: !autoFinalize, summary };
}
