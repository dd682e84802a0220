/**
 * Runs etcd as a comparison system: three members in a temporary directory, with default settings (every commit is
 * synced on a majority).
 */
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import { Server, findProgram, temporaryDirectory } from './programs.ts';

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
export async function startEtcd(port: number): Promise<Etcd> {
  const file = findProgram('etcd');
  if (file === undefined) throw new QuorateError('bench', 'etcd is not installed');
  const { dir, remove } = temporaryDirectory('quorate-bench-etcd-');
  const members = Array.from({ length: MEMBERS }, (_, i) => ({
    name: `member${i + 1}`,
    clientUrl: `http://${HOST}:${port + 2 * i}`,
    peerUrl: `http://${HOST}:${port + 2 * i + 1}`,
  }));
  const cluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  const servers = members.map(({ name, clientUrl, peerUrl }) => {
    const data = path.join(dir, name);
    const urls = ['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl];
    const peers = ['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl];
    const rest = ['--initial-cluster', cluster, '--quota-backend-bytes', String(QUOTA_BYTES)];
    const args = ['--name', name, '--data-dir', data, ...urls, ...peers, ...rest];
    return new Server(file, [...args, '--log-level', 'warn'], { log: `${data}.log` });
  });
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.stop()));
    remove();
  };
  try {
    const urls = members.map(({ clientUrl }) => clientUrl);
    for (const [i, url] of urls.entries()) await servers[i]?.whenReady(() => requireLeader(url));
    return { urls, pids: servers.map(({ pid }) => pid), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Rejects unless the member knows a leader. */
async function requireLeader(url: string): Promise<void> {
  const response = await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' });
  const { leader = '0' } = (await response.json()) as { leader?: string };
  if (leader === '0') throw new Error('no leader yet');
}
