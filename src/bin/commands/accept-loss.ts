/**
 * `quorate accept-loss` tells a waiting node that the members it waits for are permanently lost (ADR 0018). The node
 * then continues with the remaining data, and anything that only those members had is lost.
 */
import path from 'node:path';
import process from 'node:process';
import { queryStatus } from '../../app/admin/query-node.ts';
import { ConfigError } from '../../app/node/config.ts';
import { readConfig } from '../../app/host/directory/node-file.ts';
import { makeRequest } from '../../app/host/directory/operator-requests.ts';

export async function runAcceptLoss(dataDir: string): Promise<number> {
  const dir = path.resolve(dataDir);
  const config = readConfig(dir);
  if (config === undefined) throw new ConfigError(`${dir} is not the data directory of a node`);
  const { host, httpPort, nodeId } = config;
  const { status } = await queryStatus({ host, httpPort });
  if (status?.nodeId !== nodeId) {
    throw new ConfigError(
      `node ${nodeId} is not running: start it, and check its log for the members that it is waiting for`,
    );
  }
  if (status.waitsFor === undefined)
    throw new ConfigError(`node ${nodeId} is not waiting for any member`);
  makeRequest(dir, 'accept-loss');
  process.stdout.write(`quorate: node ${nodeId} will continue with the remaining data\n`);
  return 0;
}
