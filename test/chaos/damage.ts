/**
 * A file of a node that is down is damaged: a bit is flipped, or the second half is gone. The node starts, and is to
 * repair itself, or not to need what is damaged: what clients are told shows that. One that gives up gets its files back.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { Random } from '../../src/env/env.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';

/** What happened, in words. */
export async function damageFile(
  cluster: ProcessCluster,
  random: Random,
  victim: number,
): Promise<string> {
  const { dir } = cluster.node(victim);
  const copy = `${dir}.whole`;
  await cluster.kill(victim);
  fs.cpSync(dir, copy, { recursive: true });
  const names = ['state', 'raft'].flatMap((part) =>
    fs
      .readdirSync(path.join(dir, part))
      .filter((name) => /\.(ldb|log)$|^log-|^MANIFEST/.test(name))
      .map((name) => path.join(part, name)),
  );
  const name = names[random.int(0, names.length - 1)] ?? 'raft/state-mark';
  const how = damage(path.join(dir, name), random, name.startsWith('state'));
  cluster.startNode(victim);
  const hasEnded = await cluster.until(`node ${victim} serving or gone`, async () => {
    if (!cluster.isRunning(victim)) {
      if (!fs.existsSync(path.join(dir, 'damage-found'))) return 'it has ended itself';
      cluster.startNode(victim);
    }
    const status = await cluster.status(victim);
    if (status?.isReady !== true) return undefined;
    return `it goes on, after ${status.counters.repairsLastDay ?? 0} repairs in all`;
  });
  if (!cluster.isRunning(victim)) {
    fs.rmSync(dir, { recursive: true });
    fs.renameSync(copy, dir);
  } else {
    fs.rmSync(copy, { recursive: true });
  }
  return `${name} of node ${victim} ${how}: ${hasEnded}`;
}

/** The end of the Raft log is not cut off: what was written last and is gone without a trace only its peers can miss. */
function damage(file: string, random: Random, mayBeCut: boolean): string {
  const bytes = fs.readFileSync(file);
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  if (mayBeCut && random.next() < 0.3) {
    fs.truncateSync(file, end >> 1);
    return 'cut off';
  }
  const at = random.int(0, Math.max(0, end - 1));
  bytes[at] = (bytes[at] ?? 0) ^ (1 << random.int(0, 7));
  if (end > 0) fs.writeFileSync(file, bytes);
  return 'damaged';
}
