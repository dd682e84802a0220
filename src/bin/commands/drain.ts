/**
 * `quorate drain`: gracefully shuts down the node that runs on a directory, and waits until it has exited. Clients
 * finish their open transactions, and the node transfers its leaderships.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConfigError, decodeConfig } from '../../app/node/config.ts';
import { isLocked } from '../../app/host/directory/directory-lock.ts';
import { makeRequest } from '../../app/host/directory/operator-requests.ts';

const POLL_MS = 100;

export async function runDrain(dataDir: string): Promise<number> {
  const dir = path.resolve(dataDir);
  const file = path.join(dir, 'node.json');
  if (!fs.existsSync(file)) throw new ConfigError(`${dir} is not the data directory of a node`);
  const { nodeId } = decodeConfig(fs.readFileSync(file, 'utf8'), file);
  if (!(await isLocked(dir))) throw new ConfigError(`node ${nodeId} is not running`);
  makeRequest(dir, 'drain');
  process.stdout.write(
    `quorate: node ${nodeId} is waiting for its open transactions to finish ...\n`,
  );
  while (await isLocked(dir)) await sleep(POLL_MS);
  process.stdout.write(`quorate: node ${nodeId} has stopped\n`);
  return 0;
}
