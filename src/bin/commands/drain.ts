/**
 * `quorate drain`: gracefully shuts down the node that runs on a directory, and waits until it has exited. Clients
 * finish their open transactions, and the node transfers its leaderships.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { isFromEnvironment } from '../../app/client/connection-parameters.ts';
import { isLocked } from '../../app/host/directory/directory-lock.ts';
import { readConfig } from '../../app/host/directory/node-file.ts';
import { makeRequest } from '../../app/host/directory/operator-requests.ts';
import { printable } from '../../app/terminal/printable.ts';
import { ConfigError, decodeConfig } from '../../app/node/config.ts';
import { membersOf } from '../../app/node/members.ts';
import type { ClusterFlags } from '../cli/cluster-flags.ts';
import { UsageError } from '../../app/flags/flag-parser.ts';
import { Connector } from './connect/connector.ts';
import { describeError } from '../../app/terminal/error-report.ts';
import { quoteForShell } from './sql/psql-command.ts';
import { nodeRows } from './status/sql-source.ts';

const POLL_MS = 100;

export async function runDrain(flags: ClusterFlags): Promise<number> {
  const dir = await directoryOf(flags);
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

/** A node takes the request only as a file in its directory, so an address serves to find that directory. */
async function directoryOf(flags: ClusterFlags): Promise<string> {
  const connector = Connector.of(flags);
  const { dir, parameters } = connector.name;
  if (dir !== undefined) return dir;
  const isNamed = [parameters.host, parameters.port].some(
    (each) => each !== undefined && !isFromEnvironment(each),
  );
  if (!isNamed || connector.addresses.length > 1) {
    throw new UsageError('name exactly one node, with --data DIR or --url URL', 'quorate drain');
  }
  const client = await connector.connect();
  try {
    const status = (await nodeRows(client, connector)).find(({ isCurrent }) => isCurrent)?.status;
    const [result] = await client.query('SHOW data_directory').catch((error: unknown) => {
      throw new ConfigError(describeError(error));
    });
    const found = result?.rows[0]?.[0] ?? '';
    const config = readConfig(found);
    // Other hosts often have a node at the same path.
    const own = config && membersOf(config).find(({ id }) => id === config.nodeId);
    const isSame =
      config?.nodeId === status?.nodeId &&
      config?.clusterId === status?.clusterId &&
      own?.host === status?.host;
    if (config !== undefined && isSame) return found;
    const command = `quorate drain --data ${quoteForShell(found)}`;
    throw new ConfigError(
      printable(
        `node ${status?.nodeId} can be drained only on its own host, ${status?.host}. Run there: ${command}`,
      ),
    );
  } finally {
    client.close();
  }
}
