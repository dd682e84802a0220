/**
 * `quorate start --nodes-per-host N`: starts all of a cluster's nodes on this host, one process each.
 *
 * - By default these nodes are the whole cluster.
 * - With `--init-nodes`, every host gets the same member list and runs the members whose host matches its `--host`.
 *   Later starts need no list, because each node's directory stores it.
 * - With `--join`, the nodes are added to a running cluster.
 */
import fs from 'node:fs';
import path from 'node:path';
import { ConfigError, DEFAULT_SETTINGS, MEMBERS_MAX, parseMembers } from '../../app/node/config.ts';
import type { MemberConfig, NodeConfig } from '../../app/node/config.ts';
import { parseListenAddress } from '../../app/node/listen-addresses.ts';
import { formatMembers } from '../../app/node/members.ts';
import { networkWarnings } from '../../app/node/network-trust.ts';
import { hostWarnings } from '../../app/node/host-warnings.ts';
import { ACCESS_FLAGS, accessSettingsOf } from '../cli/access-flags.ts';
import { delayArguments, delaysOf } from '../cli/delay-flags.ts';
import { addNode } from '../../app/host/supervisor/add-node.ts';
import type { HostNode, CurrentMembership } from '../../app/host/directory/host-nodes.ts';
import {
  MEMBERS_CHANGED,
  clusterFileOf,
  knownNodes,
  listedNodes,
  currentMembershipIn,
} from '../../app/host/directory/host-nodes.ts';
import { parseAddresses } from '../../app/host/join/join.ts';
import { readRules } from '../../app/host/process/client-rules.ts';
import { SETTING_FLAGS, argumentsOf, settingsOf } from '../cli/setting-flags.ts';
import { checkBackupSettings } from '../../app/host/stores/check-settings.ts';
import { withEtcdPorts } from '../../app/host/supervisor/etcd-ports.ts';
import type { HostOptions } from '../../app/host/supervisor/supervisor.ts';
import { intOf, runHost } from '../../app/host/supervisor/supervisor.ts';
import type { StartFlags } from '../cli/server-commands.ts';
import { RESTART_AFTER_MAX_S, RESTART_AFTER_S } from '../cli/defaults.ts';

const FLAG = 'nodes-per-host';
const SQL_PORT = 7432;
const HTTP_PORT = 7480;
const PORT_MAX = 65535;

export async function runStartHost(values: StartFlags): Promise<number> {
  checkFlags(values);
  await checkBackupSettings(settingsOf(values), knownNodes(path.resolve(values.data))[0]?.settings);
  if (values.join !== undefined) await joinAll(values, values.join);
  return runHost(hostOptionsOf(values));
}

/**
 * Adds this host's nodes to a running cluster, but only before the first start. After that, a missing node has been
 * decommissioned and must not be replaced.
 */
async function joinAll(values: StartFlags, join: string): Promise<void> {
  const { count, dataDir, known, host, settings } = hostStateOf(values);
  if (fs.existsSync(clusterFileOf(dataDir))) return;
  const sqlPort = basePort(values, 'sql-port', SQL_PORT, count);
  const httpPort = basePort(values, 'http-port', HTTP_PORT, count);
  const ports = {
    sqlPort,
    httpPort,
    peerPort: basePort(values, 'peer-port', sqlPort + 100, count),
  };
  const members = parseAddresses(join);
  for (let i = known.length; i < count; i++)
    await addNode({ dataDir, host, ports, settings, members });
}

/** Combines the flags with the saved configuration of this host's nodes. Throws `ConfigError` if they are invalid. */
function hostStateOf(values: StartFlags) {
  const count = intOf(FLAG, values[FLAG] ?? '', 1, MEMBERS_MAX);
  const dataDir = path.resolve(values.data);
  if (fs.existsSync(path.join(dataDir, 'node.json'))) {
    throw new ConfigError(`${dataDir} contains a single node: start it without --${FLAG}`);
  }
  const known = knownNodes(dataDir);
  const host = values.host ?? known[0]?.host ?? '127.0.0.1';
  // Validate the settings here, so that errors appear on the terminal instead of in the nodes' logs. A rules file in
  // the shared directory applies to all nodes.
  const stated = { ...settingsOf(values), ...accessSettingsOf(values) };
  const settings = { ...(known[0]?.settings ?? DEFAULT_SETTINGS), ...stated };
  const { file } = readRules(dataDir, { host, sqlPort: SQL_PORT, settings });
  if (count > 1) checkShared(settings.listen ?? []);
  return { count, dataDir, known, host, stated, settings, file };
}

export function hostOptionsOf(values: StartFlags): HostOptions {
  const here = hostStateOf(values);
  const { count, dataDir, known, host, stated, settings, file } = here;
  const founders = foundersOf(values, host, known, count);
  const today = currentMembershipIn(dataDir);
  const nodes =
    today === undefined
      ? ownMembers(founders, here).map((each, index) =>
          nodeOf(each, { host, values, known, dataDir, index }),
        )
      : nodesOf(today, founders);
  const members = today?.members ?? founders;
  const isAlone = nodes.length === members.length;
  const ofHosts = isAlone ? [] : hostWarnings(members);
  const clusterId =
    known[0]?.clusterId ?? values['cluster-id'] ?? (isAlone ? undefined : 'quorate');
  return {
    dataDir,
    nodes: withEtcdPorts(nodes, values['etcd-port'], dataDir),
    clusterId,
    memoryBytes: stated.memoryBytes,
    restartAfterMs:
      intOf('restart-after', values['restart-after'] ?? RESTART_AFTER_S, 0, RESTART_AFTER_MAX_S) *
      1000,
    members: formatMembers(founders),
    passOn: [
      ...(values.join === undefined ? [] : ['--join', values.join]),
      ...argumentsOf(SETTING_FLAGS, values),
      ...delayArguments(delaysOf(values)),
      ...argumentsOf(ACCESS_FLAGS, { ...values, hba: file ?? values.hba }),
    ],
    isGivingUp: false,
    notes: [
      ...(today === undefined ? ofHosts : [MEMBERS_CHANGED]),
      ...networkWarnings(members, settings),
    ],
  };
}

/**
 * Returns the current nodes, with the peer ports of founding members taken from `--init-nodes`, which may have changed
 * them.
 */
function nodesOf(
  { nodes }: CurrentMembership,
  founders: readonly MemberConfig[],
): readonly HostNode[] {
  return nodes.map((node) => {
    return { ...node, peerPort: (founders.find(({ id }) => id === node.id) ?? node).peerPort };
  });
}

/** Rejects a `--listen` address with an explicit port, because each node needs its own port. */
function checkShared(listen: readonly string[]): void {
  const own = 0;
  for (const text of listen) {
    const address = parseListenAddress(text, own);
    if ('path' in address || address.port === own) continue;
    throw new ConfigError(
      `--listen ${text} has a port, which several nodes cannot share: set the first port with --sql-port`,
    );
  }
}

function checkFlags(values: StartFlags): void {
  if (values.id !== undefined) {
    throw new ConfigError(
      `--id cannot be used with --${FLAG}: --host selects the members that run here`,
    );
  }
  if (values['init-nodes'] !== undefined && values['peer-port'] !== undefined) {
    throw new ConfigError(
      '--peer-port cannot be used with --init-nodes, which already lists the peer ports',
    );
  }
}

function foundersOf(
  values: StartFlags,
  host: string,
  known: readonly NodeConfig[],
  count: number,
): readonly MemberConfig[] {
  const list = values['init-nodes'];
  if (list !== undefined) return parseMembers(list);
  const [first] = known;
  if (first !== undefined) return first.members;
  const sqlPort = basePort(values, 'sql-port', SQL_PORT, count);
  const peerPort = basePort(values, 'peer-port', sqlPort + 100, count);
  return Array.from({ length: count }, (_, i) => ({ id: i + 1, host, peerPort: peerPort + i }));
}

interface HostState {
  readonly host: string;
  readonly known: readonly NodeConfig[];
  readonly count: number;
  readonly dataDir: string;
}

/**
 * Selects the members that run on this host. At the first start these are the listed members with this host. Later they
 * are the nodes that have a directory here, plus listed members of this host whose directory is lost.
 */
function ownMembers(
  members: readonly MemberConfig[],
  { host, known, count, dataDir }: HostState,
): readonly MemberConfig[] {
  const ids = new Set(known.map(({ nodeId }) => nodeId));
  const own = members.filter((each) => (ids.size > 0 ? ids.has(each.id) : each.host === host));
  if (ids.size > 0 && own.length < ids.size) {
    throw new ConfigError(`${dataDir} contains nodes that are not in --init-nodes`);
  }
  if (own.length === count) return own;
  const withLost = members.filter((each) => ids.has(each.id) || each.host === host);
  if (ids.size > 0 && withLost.length === count) return withLost;
  const what = ids.size > 0 ? `${dataDir} contains` : '--init-nodes names';
  const where = ids.size > 0 ? '' : ` on ${host}`;
  throw new ConfigError(`${what} ${own.length} nodes${where}, not ${count}`);
}

function nodeOf(
  { id, peerPort }: MemberConfig,
  of: {
    host: string;
    values: StartFlags;
    known: readonly NodeConfig[];
    dataDir: string;
    index: number;
  },
): HostNode {
  const { host, values, known, dataDir, index } = of;
  const [first] = known;
  // A node without a readable `node.json` keeps the ports in `cluster.json`, or else its place in the sequence of
  // ports.
  const listed = first === undefined ? [] : listedNodes(dataDir);
  const before = known.find(({ nodeId }) => nodeId === id) ?? listed.find((each) => each.id === id);
  const place = first === undefined ? 0 : id - first.nodeId;
  const port = (flag: 'sql-port' | 'http-port', usual: number, own: number | undefined): number =>
    values[flag] === undefined && own !== undefined
      ? own
      : basePort(values, flag, usual, MEMBERS_MAX) + index;
  return {
    id,
    host,
    peerPort,
    sqlPort: port('sql-port', SQL_PORT, before?.sqlPort ?? moved(first?.sqlPort, place)),
    httpPort: port('http-port', HTTP_PORT, before?.httpPort ?? moved(first?.httpPort, place)),
  };
}

function moved(port: number | undefined, by: number): number | undefined {
  return port === undefined ? undefined : port + by;
}

/** Parses a port flag that gives the first of `count` consecutive ports. */
function basePort(
  values: StartFlags,
  flag: 'sql-port' | 'http-port' | 'peer-port',
  usual: number,
  count: number,
): number {
  return intOf(flag, values[flag] ?? String(usual), 1, PORT_MAX - count);
}
