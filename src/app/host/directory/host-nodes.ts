/**
 * Finds the nodes under the data directory of `demo` or `start --nodes-per-host`, where membership can change. A node
 * is identified by its subdirectory `nodeN`, or by `cluster.json` if that subdirectory is lost. It stops counting once
 * the newest membership record known to any of the nodes has removed it.
 */
import fs from 'node:fs';
import path from 'node:path';
import { bootstrapMembership } from '../../../../cluster/membership/membership-record.ts';
import type { MemberConfig, NodeConfig } from '../../node/config.ts';
import { ConfigError } from '../../node/config.ts';
import { membersOf } from '../../node/members.ts';
import { belongsToRemovedNode, readConfig } from './node-file.ts';

export interface HostNode {
  readonly id: number;
  readonly host: string;
  readonly sqlPort: number;
  readonly httpPort: number;
  readonly etcdPort?: number | undefined;
  readonly peerPort: number;
}

/** The current membership of a cluster that has added or removed nodes since bootstrap. */
export interface CurrentMembership {
  /** The members that run under this data directory. */
  readonly nodes: readonly HostNode[];
  readonly members: readonly MemberConfig[];
  readonly founders: readonly MemberConfig[];
}

export function nodeDirOf(dataDir: string, id: number): string {
  return path.join(dataDir, `node${id}`);
}

export function nodeDirsIn(dataDir: string): string[] {
  if (!fs.existsSync(dataDir)) return [];
  const names = fs.readdirSync(dataDir).filter((name) => /^node\d+$/.test(name));
  return names.map((name) => path.join(dataDir, name));
}

/**
 * Returns the saved configurations of the nodes under this directory, ordered by id. A damaged or unreadable one is
 * left out: it affects only its own node, and is reported when that node is started. Throws `ConfigError` if that
 * leaves none, because the directory would be mistaken for a new one.
 */
export function knownNodes(dataDir: string): NodeConfig[] {
  let damage: ConfigError | undefined;
  const configs: NodeConfig[] = [];
  for (const dir of nodeDirsIn(dataDir)) {
    try {
      const config = readConfig(dir);
      if (config !== undefined) configs.push(config);
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      damage ??= error;
    }
  }
  if (damage !== undefined && configs.length === 0) throw damage;
  return configs.sort((a, b) => a.nodeId - b.nodeId);
}

export interface NodeDirectory {
  readonly dir: string;
  readonly config: NodeConfig;
}

/**
 * Returns the node in `dir`, or all nodes under it if it is a supervisor's directory. Nodes removed from the cluster
 * are left out.
 */
export function membersIn(dir: string): readonly NodeDirectory[] {
  const own = readConfig(dir);
  const all =
    own === undefined
      ? knownNodes(dir).map((config) => ({ dir: nodeDirOf(dir, config.nodeId), config }))
      : [{ dir, config: own }];
  return all.filter((each) => !belongsToRemovedNode(each.dir, each.config));
}

export function clusterFileOf(dataDir: string): string {
  return path.join(dataDir, 'cluster.json');
}

/**
 * Returns the nodes listed in `cluster.json`. That file is not synced and is rewritten at each start, so a damaged one
 * is ignored.
 */
export function listedNodes(dataDir: string): readonly HostNode[] {
  try {
    const { nodes } = JSON.parse(fs.readFileSync(clusterFileOf(dataDir), 'utf8')) as {
      nodes?: HostNode[];
    };
    return Array.isArray(nodes) ? nodes : [];
  } catch {
    return [];
  }
}

/** Returns the configuration with the newest membership record. */
export function withNewestMembership(known: readonly NodeConfig[]): NodeConfig | undefined {
  const versionOf = ({ roster: membership }: NodeConfig): number => membership?.version ?? 0;
  return known.toSorted((a, b) => versionOf(b) - versionOf(a))[0];
}

/** Returns the current membership, or undefined if no node has been added or removed since bootstrap. */
export function currentMembershipIn(dataDir: string): CurrentMembership | undefined {
  const known = knownNodes(dataDir);
  const config = withNewestMembership(known);
  if (config === undefined) return undefined;
  const configOf = (id: number): NodeConfig | undefined =>
    known.find(({ nodeId }) => nodeId === id);
  const isFormer = (id: number): boolean =>
    belongsToRemovedNode(nodeDirOf(dataDir, id), configOf(id));
  const members = membersOf(config).filter(({ id }) => !isFormer(id));
  const founding = bootstrapMembership(config.members);
  const hasGrown = (config.roster ?? founding).nextId > founding.nextId;
  if (!hasGrown && members.length === founding.nodes.length) return undefined;
  const listed = listedNodes(dataDir);
  const nodes = members.flatMap(({ id, peerPort }) => {
    const own = configOf(id) ?? listed.find((each) => each.id === id);
    if (own === undefined) return [];
    const { host, sqlPort, httpPort, etcdPort } = own;
    return { id, host, sqlPort, httpPort, etcdPort, peerPort };
  });
  return { nodes, members, founders: config.members };
}

export const MEMBERS_CHANGED =
  'the membership has changed: starting the current members on their saved ports';
