/**
 * `quorate start`: runs one node. This file builds the configuration and locks the data directory, and node-process.ts
 * does the rest.
 *
 * The directory contains `node.json` (the saved configuration), `raft/` (the Raft log), `state/` (the MVCC data) and
 * `log` (log messages). The node shuts down cleanly on SIGTERM and SIGINT. It exits immediately with code 2 when it can
 * no longer keep its guarantees.
 */
import fs from 'node:fs';
import path from 'node:path';
import { nodeClock } from '../../../base/env/node/node-clock.ts';
import { makeDataDirectory } from '../../app/host/directory/data-directory.ts';
import { lockDirectory } from '../../app/host/directory/directory-lock.ts';
import type { MemberConfig, NodeConfig } from '../../app/node/config.ts';
import { ConfigError, DEFAULT_SETTINGS, parseMembers } from '../../app/node/config.ts';
import { etcdAddressesOf } from '../../app/node/listen-addresses.ts';
import { membersOf } from '../../app/node/members.ts';
import { checkNetworkTrust } from '../../app/node/network-trust.ts';
import type { Admission } from '../../app/node/node-ports.ts';
import { accessSettingsOf } from '../cli/access-flags.ts';
import { delaysOf } from '../../app/flags/delay-flags.ts';
import { readRules } from '../../app/host/process/client-rules.ts';
import { STOPPED } from '../../app/host/process/exit-codes.ts';
import { knownNodes } from '../../app/host/directory/host-nodes.ts';
import { joinCluster, parseAddresses } from '../../app/host/join/join.ts';
import { checkDiskNotFull } from '../../app/host/process/node-failure.ts';
import {
  configFileOf,
  removalNotice,
  belongsToRemovedNode,
  readConfig,
  recoveryFileOf,
  saveConfig,
} from '../../app/host/directory/node-file.ts';
import { checkBackupSettings } from '../../app/host/stores/check-settings.ts';
import { ServiceNotifier } from '../../app/host/process/service-notifier.ts';
import { runStartHost } from './start-host.ts';
import { settingsOf } from '../cli/setting-flags.ts';
import { withContainerBudget } from '../../app/host/process/container-memory.ts';
import type { StartFlags } from '../cli/server-commands.ts';

export async function runStart(values: StartFlags): Promise<number> {
  const service = ServiceNotifier.ofProcess();
  // An early reload must not end the process. It has nothing to do, because the files are read later.
  process.on('SIGHUP', () => undefined);
  if (values['nodes-per-host'] !== undefined) return runStartHost(values, service);
  for (const flag of ['restart-after', 'shared-port'] as const) {
    if (values[flag] !== undefined) throw new ConfigError(`--${flag} requires --nodes-per-host`);
  }
  const latency = delaysOf(values);
  const dir = path.resolve(values.data);
  const known = readConfig(dir);
  if (known !== undefined && belongsToRemovedNode(dir, known)) {
    process.stdout.write(`quorate: ${removalNotice(known.nodeId, dir)}\n`);
    return STOPPED;
  }
  const join = values.join === undefined ? [] : parseAddresses(values.join);
  if (known === undefined && join.length > 0) {
    const text = 'waiting to join a cluster, or for "quorate init" to create one';
    service.follow(() => ({ isReady: false, text }));
  }
  const { config, admission } = await configure(values, dir, known);
  service.follow(() => ({ isReady: false, text: 'opening the data directory' }));
  // These report invalid rules and an invalid combination of flags before the configuration is saved.
  readRules(dir, config);
  etcdAddressesOf(config);
  makeDataDirectory(dir);
  checkDiskNotFull(dir);
  const lock = await lockDirectory(dir);
  if (lock === undefined) throw new ConfigError(`another process is running on ${dir}`);
  const lockedMs = nodeClock.monotonicMs();
  if (fs.existsSync(recoveryFileOf(dir))) {
    throw new ConfigError(`"quorate recover" was interrupted in ${dir}: run it again`);
  }
  // Reread the membership record under the lock: the previous process may have saved a newer one since the first read.
  const started = withContainerBudget({
    ...config,
    roster: readConfig(dir)?.roster ?? config.roster,
  });
  saveConfig(dir, started);
  const { runNode } = await import('../../app/host/process/node-process.ts');
  const exitCode = await runNode({
    config: started,
    dir,
    lockedMs,
    service,
    admission,
    join,
    latency,
  });
  // After a failure, files may still be open, so the lock is kept until the process exits.
  if (exitCode === STOPPED) await lock.release();
  return exitCode;
}

/**
 * Applies the flags on top of the saved configuration. At the first start with `--join`, this contacts the cluster's
 * members.
 */
async function configure(
  values: StartFlags,
  dir: string,
  known: NodeConfig | undefined,
): Promise<{ readonly config: NodeConfig; readonly admission: Admission | undefined }> {
  const stated = { ...settingsOf(values), ...accessSettingsOf(values) };
  if (known === undefined && knownNodes(dir).length > 0) {
    throw new ConfigError(`${dir} contains several nodes: start them with --nodes-per-host`);
  }
  await checkBackupSettings(stated, known?.settings);
  const settings = { ...(known?.settings ?? DEFAULT_SETTINGS), ...stated };
  const sqlPort = portOf(values, 'sql-port') ?? known?.sqlPort ?? 7432;
  const httpPort = portOf(values, 'http-port') ?? known?.httpPort ?? 7480;
  const peerPort = portOf(values, 'peer-port');
  const { join, host, 'init-nodes': initial } = values;
  const etcdPort =
    values['etcd-port'] === 'off' ? undefined : (portOf(values, 'etcd-port') ?? known?.etcdPort);
  const ports = etcdPort === undefined ? [sqlPort, httpPort] : [sqlPort, httpPort, etcdPort];
  const place =
    known === undefined && join !== undefined
      ? await joinCluster({ dir, join, host, peerPort, ports, id: values.id, settings })
      : undefined;
  const before = known ?? place;
  const members = initial === undefined ? before?.members : parseMembers(initial);
  // With `--join`, `--id` is a position in that list, which need not be the node's id.
  const isIdStated = values.id !== undefined && (join === undefined || initial !== undefined);
  const id = place?.id ?? (isIdStated ? Number(values.id) : known?.nodeId);
  const clusterId = before?.clusterId ?? values['cluster-id'] ?? 'quorate';
  const cluster = { clusterId, members: members ?? [], roster: before?.roster };
  if (before !== undefined) checkFounders(before.members, cluster.members, dir);
  if (known !== undefined && known.nodeId !== id) {
    throw new ConfigError(`${configFileOf(dir)} belongs to node ${known.nodeId}`);
  }
  const self = membersOf(cluster).find((member) => member.id === id);
  if (self === undefined) {
    throw new ConfigError(
      'the first start of a node requires --join HOST:PORT,... (see "quorate start --help")',
    );
  }
  if (peerPort !== undefined && peerPort !== self.peerPort) {
    throw new ConfigError(
      `cannot change --peer-port: the other members know node ${self.id} by port ${self.peerPort}`,
    );
  }
  const previous = known && { members: membersOf(known), trust: known.settings };
  checkNetworkTrust(membersOf(cluster), settings, previous);
  const own = {
    host: host ?? known?.host ?? self.host,
    sqlPort,
    httpPort,
    etcdPort,
    peerPort: self.peerPort,
  };
  return { config: { nodeId: self.id, ...own, ...cluster, settings }, admission: place?.admission };
}

/** Checks that the set of founding members is unchanged: it is fixed at bootstrap. */
function checkFounders(
  known: readonly MemberConfig[],
  stated: readonly MemberConfig[],
  dir: string,
): void {
  const [before, now] = [known, stated].map((members) => members.map(({ id }) => id).join(','));
  if (before === now) return;
  throw new ConfigError(`${configFileOf(dir)} belongs to a cluster of nodes ${before ?? ''}`);
}

function portOf(
  values: StartFlags,
  name: 'sql-port' | 'http-port' | 'etcd-port' | 'peer-port',
): number | undefined {
  const text = values[name];
  if (text === undefined) return undefined;
  const port = Number(text);
  if (Number.isSafeInteger(port) && port > 0 && port < 65536) return port;
  throw new ConfigError(`--${name} takes a port number, not "${text}"`);
}
