/**
 * Runs etcd as a comparison system: three members in a temporary directory, with default settings (every commit is
 * synced on a majority). Clients use the setup that suits etcd best. They share a few connections to the leader, so
 * that no request is forwarded.
 */
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import type { DriverSession, Target } from '../driver/target.ts';
import type { Result } from '../workload.ts';
import { EtcdClient } from './etcd-client.ts';
import { treeCpuSeconds, treeRssBytes } from './processes.ts';
import { Server, findProgram, temporaryDirectory } from './programs.ts';

const HOST = '127.0.0.1';
const MEMBERS = 3;
/** Among 1, 4 and 64 connections, 4 gave the best put throughput, and 64 used twice the CPU time. */
const CONNECTIONS = 4;
const QUOTA_BYTES = 8 * 1024 ** 3;

export class Etcd {
  readonly target: Target;
  /** The client URL of each member. */
  readonly urls: readonly string[];
  readonly #removeData: () => void;
  readonly #servers: readonly Server[];
  readonly #clients: Promise<EtcdClient>[] = [];

  constructor(
    servers: readonly Server[],
    urls: readonly string[],
    leaderUrl: string,
    removeData: () => void,
  ) {
    this.urls = urls;
    this.#servers = servers;
    this.#removeData = removeData;
    this.target = {
      name: 'etcd',
      endpoints: [],
      connect: async (index) => new EtcdSession(await this.#clientOf(index, leaderUrl)),
      observe: () =>
        Promise.resolve(
          servers.map(({ pid }, i) => ({
            name: `member ${i + 1}`,
            counters: {},
            gauges: {},
            cpuSeconds: treeCpuSeconds(pid),
            rssBytes: treeRssBytes(pid),
          })),
        ),
      sampleRss: () => servers.map(({ pid }) => treeRssBytes(pid)),
    };
  }

  get pids(): readonly number[] {
    return this.#servers.map(({ pid }) => pid);
  }

  /** Returns the connection for a session. Connections are assigned round-robin and opened on first use. */
  #clientOf(index: number, leaderUrl: string): Promise<EtcdClient> {
    return (this.#clients[index % CONNECTIONS] ??= EtcdClient.connect(leaderUrl));
  }

  async stop(): Promise<void> {
    for (const client of await Promise.all(this.#clients)) client.close();
    await Promise.all(this.#servers.map((server) => server.stop()));
    this.#removeData();
  }
}

/** Wraps an etcd client as a driver session. The SQL methods reject, because etcd has no SQL. */
export class EtcdSession implements DriverSession {
  readonly client: EtcdClient;
  readonly isInTransaction = false;
  readonly isClosed = false;

  constructor(client: EtcdClient) {
    this.client = client;
  }

  /** Does nothing, because the connection is shared. It is closed when etcd is stopped. */
  close(): void {}

  execute(): Promise<Result> {
    return noSql();
  }

  pipeline(): Promise<Result[]> {
    return noSql();
  }

  query(): Promise<Result[]> {
    return noSql();
  }

  copyIn(): Promise<Result> {
    return noSql();
  }
}

function noSql(): Promise<never> {
  return Promise.reject(new QuorateError('bench', 'etcd does not support SQL'));
}

export function whyNoEtcd(): string | undefined {
  return findProgram('etcd') === undefined ? 'etcd is not installed' : undefined;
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
  try {
    const urls = members.map(({ clientUrl }) => clientUrl);
    return new Etcd(servers, urls, await findLeader(urls, servers), remove);
  } catch (error) {
    await Promise.all(servers.map((server) => server.stop()));
    remove();
    throw error;
  }
}

/** Returns the leader's URL. It polls each member's HTTP gateway until the member knows a leader. */
async function findLeader(urls: readonly string[], servers: readonly Server[]): Promise<string> {
  let leader: string | undefined;
  for (const [i, url] of urls.entries()) {
    await servers[i]?.whenReady(async () => {
      const response = await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' });
      const status = (await response.json()) as {
        leader?: string;
        header?: { member_id?: string };
      };
      if (status.leader === undefined || status.leader === '0') throw new Error('no leader yet');
      if (status.leader === status.header?.member_id) leader = url;
    });
  }
  if (leader === undefined) throw new QuorateError('bench', 'etcd has no leader');
  return leader;
}
