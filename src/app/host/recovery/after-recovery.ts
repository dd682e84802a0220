/**
 * Completes the work of `quorate recover` when the node next starts. The command requests this through a marker file in
 * the node's directory.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Key } from '../../../../base/span.ts';
import type { Logger } from '../../../../base/env/env.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import { renewFences } from '../../../../sql/ddl/renew-fences.ts';
import { replaceFile } from '../directory/node-file.ts';

const FILE = 'recovered';
const LOOK_MS = 50;

/** Writes the marker that records that some range may have lost committed writes. */
export function noteRecovered(dir: string): void {
  replaceFile(path.join(dir, FILE), '');
}

/**
 * If the marker exists, makes the tables in recovered ranges usable again by renewing their schema fences. Every
 * surviving node does this, because any of them may be the first to start.
 */
export async function finishRecovery(
  dir: string,
  node: Pick<QuorateNode, 'isReady' | 'kv'>,
  log: Logger,
): Promise<void> {
  const file = path.join(dir, FILE);
  const done = new Set<Key>();
  while (fs.existsSync(file)) {
    await sleep(LOOK_MS, undefined, { ref: false });
    if (!node.isReady) continue;
    try {
      await renewFences(node.kv, done);
      fs.rmSync(file);
      log.info({}, 'node: all tables are available again after the recovery');
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    }
  }
}
