/**
 * An orphan is a node that has outlived its supervisor. It is asked to stop through its directory, like with `quorate
 * drain`. The process id in `cluster.json` may have been reused, so it is signaled only while the kernel shows that it
 * runs a node on this very directory.
 */
import fs from 'node:fs';
import process from 'node:process';
import { queryStatus } from '../../admin/query-node.ts';
import { isLocked } from '../directory/directory-lock.ts';
import type { HostNode } from '../directory/host-nodes.ts';
import { listedNodes, nodeDirOf } from '../directory/host-nodes.ts';
import { makeRequest } from '../directory/operator-requests.ts';
import { hasData } from '../recovery/rebuild.ts';

export interface Orphan {
  /** The node with the ports of its running process. */
  readonly node: HostNode;
  readonly dir: string;
  /** As listed in `cluster.json`, or 0. */
  readonly pid: number;
  isRunning(): Promise<boolean>;
  /** A process ignores a request from before the end of its startup, so repeat it. */
  requestStop(): void;
  /** Returns false if the process could not be identified. */
  kill(): boolean;
}

/** Returns the orphans among the nodes. The caller must hold the lock of `dataDir`. */
export async function findOrphans(
  dataDir: string,
  nodes: readonly HostNode[],
): Promise<readonly Orphan[]> {
  const listed: readonly (HostNode & { readonly pid?: number })[] = listedNodes(dataDir);
  const found = nodes.map(async (planned) => {
    const { pid = 0, ...node } = listed.find(({ id }) => id === planned.id) ?? {
      ...planned,
      pid: 0,
    };
    const dir = nodeDirOf(dataDir, node.id);
    const isOrphan =
      runsOn(pid, dir) ||
      ((await isInUse(dir)) && (await queryStatus(node)).status?.nodeId === node.id);
    return isOrphan ? [orphanOf(node, dir, pid)] : [];
  });
  return (await Promise.all(found)).flat();
}

/** Returns true if a process has locked the node's directory. */
export async function isInUse(dir: string): Promise<boolean> {
  return hasData(dir) && isLocked(dir).catch(() => false);
}

function orphanOf(node: HostNode, dir: string, pid: number): Orphan {
  return {
    node,
    dir,
    pid,
    isRunning: async () => runsOn(pid, dir) || isInUse(dir),
    // On a full disk the request fails, and the node is killed after the timeout.
    requestStop: () => void succeeds(() => makeRequest(dir, 'drain')),
    kill: () => runsOn(pid, dir) && succeeds(() => process.kill(pid, 'SIGKILL')),
  };
}

/** Checks that the process is `quorate start --data` on this directory. Without Linux's `/proc`, returns false. */
function runsOn(pid: number, dir: string): boolean {
  try {
    const [, its] = /\0start\0--data\0(\/[^\0]*)\0--id\0/.exec(
      fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8'),
    ) ?? [undefined, undefined];
    if (its === undefined) return false;
    // In another container, the same path can be another directory.
    const [a, b] = [fs.statSync(`/proc/${pid}/root${its}`), fs.statSync(dir)];
    return a.dev === b.dev && a.ino === b.ino;
  } catch {
    return false;
  }
}

function succeeds(systemCall: () => unknown): boolean {
  try {
    systemCall();
    return true;
  } catch {
    return false;
  }
}
