/** `quorate init`: makes the node that waits in `--data` bootstrap a new cluster, and waits for the result. */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { readConfig } from '../../app/host/directory/node-file.ts';
import { isRequested, makeRequest } from '../../app/host/directory/operator-requests.ts';
import { ConfigError } from '../../app/node/config.ts';
import { addressOf } from '../../app/node/members.ts';

const POLL_MS = 200;
/** Number of polls to wait for the node to save its configuration after it has taken the request. */
const BOOTSTRAP_POLLS = 25;
/** Number of polls before printing a notice that no node has taken the request. */
const POLLS_BEFORE_NOTICE = 25;

export async function runInit(dataDir: string): Promise<number> {
  const dir = path.resolve(dataDir);
  const before = readConfig(dir);
  if (before !== undefined) {
    throw new ConfigError(`the node in ${dir} already belongs to cluster ${before.clusterId}`);
  }
  if (!fs.existsSync(dir)) {
    throw new ConfigError(
      `no node is waiting in ${dir}: start one there with --join HOST:PORT,...`,
    );
  }
  makeRequest(dir, 'init');
  for (
    let looks = 0, all = 0;
    looks < BOOTSTRAP_POLLS;
    looks += Number(!isRequested(dir, 'init'))
  ) {
    if (++all === POLLS_BEFORE_NOTICE && looks === 0) {
      process.stdout.write(`quorate: waiting for a node to be started in ${dir} with --join\n`);
    }
    await sleep(POLL_MS);
    const config = readConfig(dir);
    if (config === undefined) continue;
    const addresses = config.members.map(addressOf).join(', ');
    process.stdout.write(
      `quorate: created cluster ${config.clusterId} with the members ${addresses}\n`,
    );
    return 0;
  }
  throw new ConfigError(
    `the node in ${dir} exited before the cluster was created: see its output for the reason`,
  );
}
