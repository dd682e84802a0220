/**
 * `start --join HOST:PORT,...`: bootstraps a cluster on several hosts, or joins an existing one.
 *
 * To bootstrap, every node is started with the addresses of all founding members, and waits. The operator runs `quorate
 * init` once on one of them, and that node generates the cluster id. The other nodes poll until they learn it. From
 * then on each node belongs to that cluster, and no other cluster accepts it. Any other node started with `--join`,
 * then or later, is added as a new member (query-members.ts).
 */
import { randomUUID } from 'node:crypto';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeAddress } from '../../../../cluster/membership/membership-record.ts';
import { FREE_BYTES_MIN, takesReplicas } from '../../../../cluster/placement/disk-space.ts';
import { Counters } from '../../../../base/counters.ts';
import { isOwnMachine } from '../../../../base/ip-address.ts';
import { NodeCertificates } from '../../../../base/env/node/net/node-certificates.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { diskSpaceOf } from '../../../../base/env/node/disk/disk-space.ts';
import type { NodeSettings } from '../../node/config.ts';
import { ConfigError, isPort, parseMembers } from '../../node/config.ts';
import type { ClusterConfig } from '../../node/members.ts';
import { addressOf, formatMembers, membersOf } from '../../node/members.ts';
import { formatSize } from '../../node/memory-shares.ts';
import { networkWarnings } from '../../node/network-trust.ts';
import type { JoinResult } from './query-members.ts';
import { tryJoin } from './query-members.ts';
import { makeDataDirectory } from '../directory/data-directory.ts';
import { lockDirectory } from '../directory/directory-lock.ts';
import { checkPort, portProblem } from './free-port.ts';
import { isRequested, takeRequest } from '../directory/operator-requests.ts';
import { hasData } from '../recovery/rebuild.ts';

const POLL_MS = 200;
/** Number of polls before printing a notice that no member answers. */
const POLLS_BEFORE_NOTICE = 25;
const NO_ANSWER_NOTICE =
  'no member has responded yet, still trying: check that --join lists the peer ports of running nodes';
const PEER_PORT = 7532;
const EVERY_ADDRESS: readonly string[] = ['0.0.0.0', '::'];

export interface JoinOptions {
  readonly dir: string;
  /** The value of `--join`: `HOST:PORT,...`. */
  readonly join: string;
  /** This node's host. Needed unless exactly one of the `--join` addresses is on this machine. */
  readonly host: string | undefined;
  readonly peerPort: number | undefined;
  /**
   * The value of `--id`: this node's position in the `--join` list, or its member id if `--peer-port` is also given.
   */
  readonly id: string | undefined;
  /** The ports on which this node will serve clients. */
  readonly ports: readonly number[];
  readonly settings: NodeSettings;
}

/** Resolves once the cluster exists and this node is a member of it. */
export async function joinCluster(joining: JoinOptions): Promise<JoinResult> {
  const { dir, settings } = joining;
  const listed = parseAddresses(joining.join);
  const own = await ownAddress(listed, joining);
  const members = listed.filter((member) => addressOf(member) !== addressOf(own));
  checkTrust([...members, own], settings);
  makeDataDirectory(dir);
  // Without the lock, two processes on one directory could join as two different members.
  const lock = await lockDirectory(dir);
  if (lock === undefined) throw new ConfigError(`another process is running on ${dir}`);
  try {
    await checkAddress(own);
    return await awaitMembership(joining, { listed, members, own });
  } finally {
    await lock.release();
  }
}

interface Addresses {
  readonly listed: readonly NodeAddress[];
  /** The listed addresses other than this node's own. */
  readonly members: readonly NodeAddress[];
  readonly own: NodeAddress;
}

/**
 * Checks that the peer port is free. Otherwise this node would mistake itself for the member that already listens
 * there.
 */
async function checkAddress({ host, peerPort }: NodeAddress): Promise<void> {
  const problem = await portProblem(host, peerPort);
  if (problem?.isTaken !== true) return;
  throw new ConfigError(`${problem.text}: each node on a machine needs its own --peer-port`);
}

async function awaitMembership(
  joining: JoinOptions,
  { listed, members, own }: Addresses,
): Promise<JoinResult> {
  const { dir, settings } = joining;
  const certificates = await openCertificates(settings, own, dir);
  const target = { members, certificates, isNetworkInsecure: settings.isNetworkInsecure };
  const place = listed.findIndex((member) => addressOf(member) === addressOf(own)) + 1;
  const printed = new Set<string>();
  const printOnce = (text: string): void => {
    if (!printed.has(text)) process.stdout.write(`quorate: ${text}\n`);
    printed.add(text);
  };
  printOnce(
    place === 0
      ? `${addressOf(own)} is asking to join the cluster at ${members.map(addressOf).join(', ')}`
      : `${addressOf(own)} waits for its cluster. To create a new cluster, run this once on one of its hosts: quorate init --data DIR`,
  );
  const id =
    joining.peerPort === undefined || joining.id === undefined ? undefined : Number(joining.id);
  const beforeAdmission = (cluster: ClusterConfig) => checkJoiningNode(joining, own, cluster);
  try {
    for (let looks = 0; ; looks++) {
      const found = await tryJoin(target, { own, id, beforeAdmission });
      if ('id' in found) return found;
      for (const problem of found.problems) printOnce(problem);
      if (looks === POLLS_BEFORE_NOTICE && place === 0 && found.problems.length === 0)
        printOnce(NO_ANSWER_NOTICE);
      if (isRequested(dir, 'init')) return bootstrapCluster(listed, place);
      await sleep(POLL_MS);
    }
  } finally {
    certificates?.close();
    takeRequest(dir, 'init');
  }
}

/** Bootstraps a new cluster. Each founding member's id is its position in the `--join` list. */
function bootstrapCluster(listed: readonly NodeAddress[], place: number): JoinResult {
  if (place === 0)
    throw new ConfigError(
      'cannot bootstrap a cluster from this node: its own address is not in --join',
    );
  const members = parseMembers(formatMembers(listed.map((each, i) => ({ ...each, id: i + 1 }))));
  return { id: place, clusterId: randomUUID(), members };
}

function checkTrust(members: readonly NodeAddress[], settings: NodeSettings): void {
  const [danger] = networkWarnings(members, settings);
  if (danger !== undefined) throw new ConfigError(danger);
}

/** Checks that this node will be able to start, so that the cluster never admits a member that cannot. */
async function checkJoiningNode(
  { dir, ports, settings }: JoinOptions,
  own: NodeAddress,
  cluster: ClusterConfig,
): Promise<void> {
  if (hasData(dir))
    throw new ConfigError(
      `${dir} already contains data: a new member needs an empty data directory`,
    );
  if (EVERY_ADDRESS.includes(own.host)) {
    throw new ConfigError(
      `--host must be an address at which other nodes can reach this node, not ${own.host}`,
    );
  }
  checkTrust([...membersOf(cluster), own], settings);
  checkFreeSpace(dir);
  for (const port of [own.peerPort, ...ports]) await checkPort(own.host, port);
}

/** Checks that the disk of a joining node has enough free space to accept replicas. */
export function checkFreeSpace(dir: string): void {
  const space = diskSpaceOf(dir);
  if (takesReplicas(space)) return;
  const [free, least] = [space.freeBytes, FREE_BYTES_MIN].map(formatSize);
  throw new ConfigError(
    `the disk of ${dir} has ${free} free, but a node needs ${least} to accept replicas: free some space first`,
  );
}

export function parseAddresses(join: string): readonly NodeAddress[] {
  return join.split(',').map((address) => {
    const [, inBrackets, name, port] = /^(?:\[(.+)\]|([^=]+)):(\d+)$/.exec(address.trim()) ?? [];
    const host = inBrackets ?? name;
    if (host !== undefined && isPort(Number(port))) return { host, peerPort: Number(port) };
    throw new ConfigError(`"${address}" in --join is not HOST:PORT`);
  });
}

async function ownAddress(
  listed: readonly NodeAddress[],
  { host, id, peerPort }: JoinOptions,
): Promise<NodeAddress> {
  const local = listed.every((each) => isOwnMachine(each.host)) ? listed[0]?.host : undefined;
  const stated = host ?? local;
  if (peerPort !== undefined && stated !== undefined) return { host: stated, peerPort };
  const named = listed.filter((each, i) => {
    const isAtPlace =
      peerPort === undefined
        ? id === undefined || String(i + 1) === id
        : each.peerPort === peerPort;
    return isAtPlace && (host === undefined || each.host === host);
  });
  const isNamed = host !== undefined || (id !== undefined && peerPort === undefined);
  const here = isNamed ? named : await localAddresses(named);
  const [own] = here;
  if (own !== undefined && here.length === 1) return own;
  if (own === undefined && host !== undefined && id === undefined) {
    return { host, peerPort: PEER_PORT };
  }
  const what = own === undefined ? 'none' : 'more than one';
  throw new ConfigError(
    `${what} of the addresses in --join matches this node: specify --host HOST and --peer-port PORT, or its position in the list with --id N`,
  );
}

/** Returns the addresses on which this machine can listen. */
async function localAddresses(listed: readonly NodeAddress[]): Promise<readonly NodeAddress[]> {
  const problems = await Promise.all(
    listed.map(({ host, peerPort }) => portProblem(host, peerPort)),
  );
  return listed.filter((_, i) => problems[i] === undefined);
}

export async function openCertificates(
  { certs }: NodeSettings,
  { host }: NodeAddress,
  dir: string,
): Promise<NodeCertificates | undefined> {
  if (certs === undefined) return undefined;
  // Imported lazily: a node's bundled script has its own copy of the logger, and other commands do not need it.
  const { pinoLogger } = await import('../../../../base/env/node/pino-logger.ts');
  const log = pinoLogger(path.join(dir, 'log'), {}, new Counters());
  return NodeCertificates.open(certs, host, { clock: nodeClock, scheduler: nodeScheduler, log });
}
