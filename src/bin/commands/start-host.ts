/**
 * `quorate start --nodes-per-host N`: starts all of a cluster's nodes on this host, one process each.
 *
 * - By default these nodes are the whole cluster.
 * - With `--init-nodes`, every host gets the same member list and runs the members whose host matches its `--host`.
 *   Later starts need no list, because each node's directory stores it.
 * - With `--join`, the nodes are added to a running cluster.
 *
 * With `auto`, or with more nodes than can found a cluster, the first start plans a number of nodes. The supervisor
 * starts the founding members and then adds the others. Later starts run the nodes that exist, whatever the hardware.
 */
import fs from 'node:fs';
import path from 'node:path';
import {
  ConfigError,
  DEFAULT_SETTINGS,
  MEMBERS_MAX,
  NODES_PER_HOST_MAX,
  parseMembers,
} from '../../app/node/config.ts';
import type { MemberConfig, NodeConfig } from '../../app/node/config.ts';
import { parseListenAddress } from '../../app/node/listen-addresses.ts';
import { DEFAULT_MEMORY_BYTES, formatSize } from '../../app/node/memory-shares.ts';
import { readHostSettings } from '../../app/host/directory/host-file.ts';
import { hostResources, nodeCountFor } from '../../app/host/supervisor/host-size.ts';
import { formatMembers } from '../../app/node/members.ts';
import { checkNetworkTrust, networkWarnings } from '../../app/node/network-trust.ts';
import { hostWarnings } from '../../app/node/host-warnings.ts';
import { ACCESS_FLAGS, accessSettingsOf } from '../cli/access-flags.ts';
import { delayArguments, delaysOf } from '../../app/flags/delay-flags.ts';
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
import type { HostOptions } from '../../app/host/supervisor/host-options.ts';
import { intOf, sharedPortOf } from '../../app/host/supervisor/host-options.ts';
import { runHost } from '../../app/host/supervisor/supervisor.ts';
import type { ServiceNotifier } from '../../app/host/process/service-notifier.ts';
import type { StartFlags } from '../cli/server-commands.ts';
import { RESTART_AFTER_MAX_S, RESTART_AFTER_S } from '../cli/defaults.ts';

const FLAG = 'nodes-per-host';
const SQL_PORT = 7432;
const HTTP_PORT = 7480;
const PORT_MAX = 65535;
/** A host that plans more nodes founds its cluster with this many, because each founding member adds a replica. */
const PLANNED_FOUNDERS = 3;

export async function runStartHost(values: StartFlags, service: ServiceNotifier): Promise<number> {
  checkFlags(values);
  await checkBackupSettings(settingsOf(values), knownNodes(path.resolve(values.data))[0]?.settings);
  if (values.join !== undefined) await joinAll(values, values.join);
  return runHost(hostOptionsOf(values), service);
}

/**
 * Adds this host's nodes to a running cluster, but only before the first start. After that, a missing node has been
 * decommissioned and must not be replaced.
 */
async function joinAll(values: StartFlags, join: string): Promise<void> {
  const { count, dataDir, known, host, settings, sharedPort } = hostStateOf(values);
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
    await addNode({ dataDir, host, ports, settings, members, sharedPort });
}

/** Combines the flags with the saved configuration of this host's nodes. Throws `ConfigError` if they are invalid. */
function hostStateOf(values: StartFlags) {
  const given = countOf(values[FLAG] ?? '');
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
  const saved = readHostSettings(dataDir);
  const isAlone = values.join === undefined && values['init-nodes'] === undefined;
  const fitting = fittingCount(settings.memoryBytes ?? DEFAULT_MEMORY_BYTES, isAlone);
  const count = given ?? fitting.count;
  const isLarge =
    known.length === 0 ? isAlone && count > MEMBERS_MAX : count === saved.plannedNodes;
  const isPlanned = given === undefined || isLarge;
  const sharedPort = sharedPortOf(values['shared-port'], saved);
  if (count > 1 || given === undefined || typeof sharedPort === 'number')
    checkShared(settings.listen ?? []);
  const isAuto = given === undefined;
  const size = { count, isAuto, isPlanned, fitting, savedPlan: saved.plannedNodes };
  return { ...size, dataDir, known, host, stated, settings, file, sharedPort };
}

/** Returns undefined for `auto`. */
function countOf(text: string): number | undefined {
  if (text === 'auto') return undefined;
  const count = Number(text);
  if (Number.isSafeInteger(count) && count >= 1 && count <= NODES_PER_HOST_MAX) return count;
  throw new ConfigError(
    `--${FLAG} takes a whole number from 1 to ${NODES_PER_HOST_MAX}, or auto, not "${text}"`,
  );
}

/** Returns the number of nodes that suits this host, and a sentence that explains it. */
function fittingCount(budgetBytes: number, isAlone: boolean): { count: number; note: string } {
  const resources = hostResources();
  const count = nodeCountFor(resources, budgetBytes, isAlone);
  const cores = `${Number(resources.cores.toFixed(1))} core${resources.cores === 1 ? '' : 's'}`;
  const nodes = `${count} node${count === 1 ? '' : 's'} of ${formatSize(budgetBytes)}`;
  return {
    count,
    note: `a host with ${cores} and ${formatSize(resources.memoryBytes)} suits ${nodes}`,
  };
}

export function hostOptionsOf(values: StartFlags): HostOptions {
  const here = hostStateOf(values);
  const { count, isAuto, isPlanned, dataDir, known, host, stated, settings, file } = here;
  const founders = foundersOf(
    values,
    host,
    known,
    isPlanned ? Math.min(count, PLANNED_FOUNDERS) : count,
  );
  const today = currentMembershipIn(dataDir);
  const nodes =
    today === undefined
      ? ownMembers(founders, here).map((each, index) =>
          nodeOf(each, { host, values, known, dataDir, index }),
        )
      : nodesOf(today, founders);
  const members = today?.members ?? founders;
  // Each node checks this too, but its error would appear only in its log.
  if (known.length === 0) checkNetworkTrust(members, settings, undefined);
  const isAlone = nodes.length === members.length;
  const ofHosts = isAlone ? [] : hostWarnings(members);
  const clusterId =
    known[0]?.clusterId ?? values['cluster-id'] ?? (isAlone ? undefined : 'quorate');
  const firstPlan = count > nodes.length ? count : undefined;
  const plan = known.length === 0 ? firstPlan : here.savedPlan;
  const belowNodes = Math.min(...nodes.map(({ sqlPort }) => sqlPort)) - 1;
  return {
    dataDir,
    plannedNodes: isPlanned ? plan : undefined,
    sharedPort: here.sharedPort ?? (isAuto ? belowNodes : undefined),
    listening: { host, settings },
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
      ...(isAuto ? [here.fitting.note] : []),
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
  /** If true, `count` includes nodes that join later, so any number of founding members is right. */
  readonly isPlanned: boolean;
  readonly dataDir: string;
}

/**
 * Selects the members that run on this host. At the first start these are the listed members with this host. Later they
 * are the nodes that have a directory here, plus listed members of this host whose directory is lost.
 */
function ownMembers(
  members: readonly MemberConfig[],
  { host, known, count, isPlanned, dataDir }: HostState,
): readonly MemberConfig[] {
  const ids = new Set(known.map(({ nodeId }) => nodeId));
  const own = members.filter((each) => (ids.size > 0 ? ids.has(each.id) : each.host === host));
  if (ids.size > 0 && own.length < ids.size) {
    throw new ConfigError(`${dataDir} contains nodes that are not in --init-nodes`);
  }
  if (own.length === count && !isPlanned) return own;
  const withLost = members.filter((each) => ids.has(each.id) || each.host === host);
  if (isPlanned) {
    if (withLost.length > 0) return withLost;
    throw new ConfigError(
      `--init-nodes names no node on ${host}: give this host's address with --host`,
    );
  }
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
