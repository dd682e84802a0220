/**
 * Damages a file of a stopped node by flipping a bit or removing the second half. The restarted node must either repair
 * itself or not need the damaged data, which the clients' history verifies. If the node exits instead, its original
 * files are restored.
 *
 * This process also relays the nodes' messages, so copying a data directory must not block it.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { Random } from '../../base/env/env.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';

/** Kills a node, damages one of its files and restarts it. Returns a description of what happened. */
export async function damageFile(
  cluster: ProcessCluster,
  random: Random,
  victim: number,
): Promise<string> {
  const { dir } = cluster.node(victim);
  const copy = `${dir}.whole`;
  await cluster.kill(victim);
  await fs.promises.cp(dir, copy, { recursive: true });
  const names = ['state', 'raft'].flatMap((part) =>
    fs
      .readdirSync(path.join(dir, part))
      .filter((name) => /\.(ldb|log)$|^log-|^MANIFEST/.test(name))
      .map((name) => path.join(part, name)),
  );
  const name = names[random.int(0, names.length - 1)] ?? 'raft/state-mark';
  const how = await damage(path.join(dir, name), random, name.startsWith('state'));
  cluster.startNode(victim);
  const hasEnded = await cluster.until(`node ${victim} to serve or exit`, async () => {
    if (!cluster.isRunning(victim)) {
      if (!fs.existsSync(path.join(dir, 'damage-found'))) return 'the node exited';
      cluster.startNode(victim);
    }
    const status = await cluster.status(victim);
    if (status?.isReady !== true) return undefined;
    return `the node is serving, with ${status.counters.repairsLastDay ?? 0} repairs so far`;
  });
  if (!cluster.isRunning(victim)) {
    await fs.promises.rm(dir, { recursive: true });
    fs.renameSync(copy, dir);
  } else {
    await fs.promises.rm(copy, { recursive: true });
  }
  return `${name} of node ${victim} ${how}: ${hasEnded}`;
}

/**
 * Flips a bit in a file, or sometimes truncates it if `mayBeCut` is set. The Raft log is never truncated, because a
 * node cannot detect that the end of its log has vanished.
 */
async function damage(file: string, random: Random, mayBeCut: boolean): Promise<string> {
  const bytes = await fs.promises.readFile(file);
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  if (mayBeCut && random.next() < 0.3) {
    fs.truncateSync(file, end >> 1);
    return 'truncated';
  }
  const at = random.int(0, Math.max(0, end - 1));
  bytes[at] = (bytes[at] ?? 0) ^ (1 << random.int(0, 7));
  if (end > 0) await fs.promises.writeFile(file, bytes);
  return 'corrupted';
}
