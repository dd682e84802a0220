/**
 * How a cluster on several hosts is born. Every node is started with the same `--join HOST:PORT,...`, the addresses of all
 * members to be, and waits. `quorate init`, once, at one of them, has that one give the cluster its id; the others ask until
 * they hear of it. From then on each node knows its cluster, and no other takes it in.
 */
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Counters } from '../base/counters.ts';
import type { Cluster } from '../env/node/founding.ts';
import { askForCluster } from '../env/node/founding.ts';
import { NodeCertificates } from '../env/node/node-certificates.ts';
import { nodeClock } from '../env/node/node-clock.ts';
import { nodeScheduler } from '../env/node/node-scheduler.ts';
import { pinoLogger } from '../env/node/pino-logger.ts';
import type { MemberConfig, NodeSettings } from '../node/config.ts';
import { ConfigError, decodeConfig, parseMembers } from '../node/config.ts';
import { networkWarnings } from '../node/network-trust.ts';

/** Left in the directory of a node that waits. */
const FILE = 'init';
const LOOK_MS = 200;

export interface Joining {
  readonly dir: string;
  /** `HOST:PORT,...` */
  readonly join: string;
  /** Which of them is this node: needed where this machine has several. */
  readonly host: string | undefined;
  readonly id: string | undefined;
  readonly settings: NodeSettings;
}

export interface Birth {
  readonly id: number;
  readonly clusterId: string;
  readonly members: readonly MemberConfig[];
}

/** Resolves once the cluster is born. */
export async function joinCluster(joining: Joining): Promise<Birth> {
  const { dir, settings } = joining;
  const planned = membersOf(joining.join);
  const own = await ownMember(planned, joining);
  const [danger] = networkWarnings(planned, settings);
  if (danger !== undefined) throw new ConfigError(danger);
  fs.mkdirSync(dir, { recursive: true });
  const certificates = await openCertificates(settings, own, dir);
  process.stdout.write(
    `quorate: ${addressOf(own)} waits for its cluster to be born. At one of its hosts, once: quorate init --data DIR\n`,
  );
  try {
    const others = planned.filter((member) => member !== own);
    for (;;) {
      const cluster = await firstAnswer(others, certificates);
      if (cluster !== undefined) return birthOf(cluster, own);
      if (fs.existsSync(path.join(dir, FILE))) {
        return { id: own.id, clusterId: randomUUID(), members: planned };
      }
      await sleep(LOOK_MS);
    }
  } finally {
    certificates?.close();
    fs.rmSync(path.join(dir, FILE), { force: true });
  }
}

/** `quorate init`. */
export async function runInit(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({ args: [...args], options: { data: { type: 'string' } } });
  if (values.data === undefined) throw new ConfigError('init takes --data DIR of one node');
  const dir = path.resolve(values.data);
  const config = path.join(dir, 'node.json');
  if (fs.existsSync(config)) {
    const { clusterId } = decodeConfig(fs.readFileSync(config, 'utf8'), config);
    throw new ConfigError(`the node in ${dir} is of a cluster already: ${clusterId}`);
  }
  if (!fs.existsSync(dir)) {
    throw new ConfigError(`no node waits in ${dir}: start one there with --join HOST:PORT,...`);
  }
  fs.writeFileSync(path.join(dir, FILE), '');
  while (!fs.existsSync(config)) await sleep(LOOK_MS);
  const { clusterId, members } = decodeConfig(fs.readFileSync(config, 'utf8'), config);
  process.stdout.write(
    `quorate: cluster ${clusterId} is born, of ${members.map(addressOf).join(', ')}\n`,
  );
  return 0;
}

/** Their ids are their places in the list. */
function membersOf(join: string): readonly MemberConfig[] {
  const numbered = join.split(',').map((address, i) => {
    if (/^[^=]+:\d+$/.test(address.trim())) return `${i + 1}=${address.trim()}`;
    throw new ConfigError(`"${address}" in --join is not HOST:PORT`);
  });
  return parseMembers(numbered.join(','));
}

async function ownMember(
  planned: readonly MemberConfig[],
  { host, id }: Joining,
): Promise<MemberConfig> {
  const named = planned.filter((each) => {
    return (
      (host === undefined || each.host === host) && (id === undefined || String(each.id) === id)
    );
  });
  const isNamed = host !== undefined || id !== undefined;
  const here = isNamed ? named : await thoseHere(planned);
  const [own] = here;
  if (own !== undefined && here.length === 1) return own;
  const what = own === undefined ? 'none' : 'more than one';
  throw new ConfigError(
    `${what} of the addresses in --join is this node's: say which by --host HOST, or --id N, its place in the list`,
  );
}

/** At whose addresses this machine can listen. */
async function thoseHere(planned: readonly MemberConfig[]): Promise<readonly MemberConfig[]> {
  const canListen = await Promise.all(
    planned.map(({ host, peerPort: port }) => {
      return new Promise<boolean>((resolve) => {
        const server = net.createServer();
        server.once('error', () => resolve(false));
        server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
      });
    }),
  );
  return planned.filter((_, i) => canListen[i]);
}

async function openCertificates(
  { certs }: NodeSettings,
  { host }: MemberConfig,
  dir: string,
): Promise<NodeCertificates | undefined> {
  if (certs === undefined) return undefined;
  const log = pinoLogger(path.join(dir, 'log'), {}, new Counters());
  return NodeCertificates.open(certs, host, { clock: nodeClock, scheduler: nodeScheduler, log });
}

async function firstAnswer(
  others: readonly MemberConfig[],
  certificates: NodeCertificates | undefined,
): Promise<Cluster | undefined> {
  const answers = await Promise.all(
    others.map(({ host, peerPort: port }) => askForCluster({ host, port }, certificates)),
  );
  return answers.find((answer) => 'id' in answer);
}

function birthOf({ id: clusterId, founders: text }: Cluster, own: MemberConfig): Birth {
  const members = parseMembers(text);
  const member = members.find((each) => addressOf(each) === addressOf(own));
  if (member !== undefined) return { id: member.id, clusterId, members };
  throw new ConfigError(
    `cluster ${clusterId} has no member at ${addressOf(own)}, but at ${members.map(addressOf).join(', ')}`,
  );
}

function addressOf({ host, peerPort }: MemberConfig): string {
  return `${host}:${peerPort}`;
}
