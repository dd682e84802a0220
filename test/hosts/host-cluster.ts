/**
 * Starts a cluster with one node on each host of a `HostNetwork`. Every node has its own certificate. Clients log in
 * from outside, with TLS and a password.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { WireClient } from '../../src/app/client/wire-client.ts';
import type { ClusterNode, ProcessClusterOptions } from '../support/process-cluster.ts';
import { MAIN, ProcessCluster } from '../support/process-cluster.ts';
import type { HostNetwork } from './host-network.ts';

export const LOGIN = { user: 'app', password: 'from outside' };

export async function startOnHosts(
  network: HostNetwork,
  options: Pick<ProcessClusterOptions, 'isJoined' | 'program'>,
): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start({
    ...options,
    nodes: network.ids.length,
    hosts: network.ids.map((id) => network.address(id)),
    prepare: async (node) => {
      if (node.id === 1) await cert('ca', '--certs', authorityOf(node));
      await certify(node);
      const flags = ['--certs', path.join(node.dir, 'certs'), '--listen', `*,${node.dir}`];
      return { prefix: network.on(node.id), flags };
    },
  });
  try {
    const { dir: host, sqlPort: port } = cluster.first;
    const local = await WireClient.connect({ host, port, user: 'quorate', database: 'quorate' });
    await local.query(`CREATE ROLE ${LOGIN.user} SUPERUSER LOGIN PASSWORD '${LOGIN.password}'`);
    local.close();
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  cluster.login = { ...LOGIN, tls: { ca: fs.readFileSync(caFileOf(cluster), 'utf8') } };
  return cluster;
}

/** Issues a certificate for the node's address, replacing any that it has. */
export async function certify(node: ClusterNode): Promise<void> {
  const certs = path.join(node.dir, 'certs');
  await cert('node', node.host, '--certs', certs, '--ca', authorityOf(node), '--overwrite');
}

export function caFileOf(cluster: ProcessCluster): string {
  return path.join(authorityOf(cluster.first), 'ca.crt');
}

/** The CA is in the cluster's directory, so that it is removed with the cluster. */
function authorityOf({ dir }: ClusterNode): string {
  return path.join(path.dirname(dir), 'authority');
}

async function cert(...args: readonly string[]): Promise<void> {
  await promisify(execFile)(process.execPath, [MAIN, 'cert', ...args]);
}
