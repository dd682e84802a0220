/**
 * Runs etcd as a comparison system: three members in a temporary directory, with default settings (every commit is
 * synced on a majority).
 */
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import { Server, findProgram, startServers } from './programs.ts';

const HOST = '127.0.0.1';
const MEMBERS = 3;
const QUOTA_BYTES = 8 * 1024 ** 3;

export interface Etcd {
  /** The client URL of each member. */
  readonly urls: readonly string[];
  readonly pids: readonly number[];
  /** Stops the members and removes their data. */
  stop(): Promise<void>;
}

/** Starts etcd on six consecutive ports from `port`: a client port and a peer port for each member. */
export function startEtcd(port: number): Promise<Etcd> {
  const members = Array.from({ length: MEMBERS }, (_, i) => ({
    name: `member${i + 1}`,
    clientUrl: `http://${HOST}:${port + 2 * i}`,
    peerUrl: `http://${HOST}:${port + 2 * i + 1}`,
  }));
  const cluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  const urls = members.map(({ clientUrl }) => clientUrl);
  return startServers('etcd', async (dir, servers) => {
    const file = findProgram('etcd');
    if (file === undefined) throw new QuorateError('bench', 'etcd is not installed');
    for (const { name, clientUrl, peerUrl } of members) {
      const data = path.join(dir, name);
      const clients = ['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl];
      const peers = ['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl];
      const rest = ['--initial-cluster', cluster, '--quota-backend-bytes', String(QUOTA_BYTES)];
      const args = ['--name', name, '--data-dir', data, ...clients, ...peers, ...rest];
      servers.push(new Server(file, [...args, '--log-level', 'warn'], { log: `${data}.log` }));
    }
    for (const [i, url] of urls.entries()) await servers[i]?.whenReady(() => requireLeader(url));
    return { urls, pids: servers.map(({ pid }) => pid) };
  });
}

/** Rejects unless the member knows a leader. */
async function requireLeader(url: string): Promise<void> {
  const response = await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' });
  const { leader = '0' } = (await response.json()) as { leader?: string };
  if (leader === '0') throw new Error('no leader yet');
}
