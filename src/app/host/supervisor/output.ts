/** What a supervisor reports to its user: messages, how to connect, and `cluster.json`. */
import fs from 'node:fs';
import process from 'node:process';
import { nearestAddressOf } from '../../node/listen-addresses.ts';
import type { HostNode } from '../directory/host-nodes.ts';
import { clusterFileOf } from '../directory/host-nodes.ts';
import type { HostOptions } from './host-options.ts';
import { renameNow } from '../../../../base/env/node/disk/rename.ts';

export function print(text: string): void {
  process.stdout.write(`quorate: ${text}\n`);
}

/** Returns the psql command that opens the default database at this address. */
export function psqlFor({ host, sqlPort }: Pick<HostNode, 'host' | 'sqlPort'>): string {
  return `psql -h ${host} -p ${sqlPort} -U quorate postgres`;
}

export function printConnectionInfo(
  { dataDir, sharedPort, listening }: HostOptions,
  nodes: readonly HostNode[],
  consoleUrl: string | undefined,
): void {
  // Scripts wait for the first three words.
  print('the cluster serves requests now. Connect to any node:');
  for (const node of nodes) {
    process.stdout.write(`  ${psqlFor(node)}\n`);
    if (node.etcdPort === undefined) continue;
    process.stdout.write(`  etcdctl --endpoints ${node.host}:${node.etcdPort} member list\n`);
  }
  if (typeof sharedPort === 'number') {
    const { host } = nearestAddressOf({ ...listening, sqlPort: sharedPort });
    process.stdout.write(
      `or to the shared port, which chooses a node:\n  ${psqlFor({ host, sqlPort: sharedPort })}\n`,
    );
  }
  if (consoleUrl !== undefined) {
    process.stdout.write(`watch the cluster and inject faults in a browser: ${consoleUrl}\n`);
  }
  process.stdout.write(
    `data and logs: ${dataDir}   process ids and ports: cluster.json in that directory\n`,
  );
  process.stdout.write('Ctrl-C stops all nodes.\n');
}

export function writeClusterFile(
  options: HostOptions,
  hostNodes: readonly HostNode[],
  pids: ReadonlyMap<number, number>,
): void {
  const file = clusterFileOf(options.dataDir);
  const nodes = hostNodes.map(({ id, ...node }) => ({ id, pid: pids.get(id) ?? 0, ...node }));
  const sharedPort = typeof options.sharedPort === 'number' ? options.sharedPort : undefined;
  try {
    fs.writeFileSync(`${file}.new`, JSON.stringify({ nodes, sharedPort }, undefined, 2) + '\n');
    renameNow(`${file}.new`, file);
  } catch (error) {
    print(`could not update ${file}: ${String(error)}`);
  }
}
