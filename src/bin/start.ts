/**
 * `quorate start`: one node. Its directory holds `node.json` (what it was told at its first start), `raft/` (the log),
 * `state/` (the versions) and `log`. Ends in order on SIGTERM and SIGINT; ends at once, with exit code 2, when it can no
 * longer keep its promises. Here: what it was told, and the directory's lock; the rest is node-process.ts.
 */
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { QuorateError } from '../base/errors.ts';
import { nodeClock } from '../env/node/node-clock.ts';
import { lockDirectory } from './directory-lock.ts';
import type { NodeConfig } from '../node/config.ts';
import {
  ConfigError,
  DEFAULT_SETTINGS,
  decodeConfig,
  encodeConfig,
  parseMembers,
} from '../node/config.ts';
import { checkNetworkTrust } from '../node/network-trust.ts';
import { ACCESS_FLAGS, accessSettingsOf } from './access-flags.ts';
import { readRules } from './client-rules.ts';
import { joinCluster } from './join.ts';
import { isForHost, runStartHost } from './start-host.ts';
import { SETTING_FLAGS, settingsOf } from './setting-flags.ts';
import { knownNodes } from './supervisor.ts';

export async function runStart(args: readonly string[]): Promise<number> {
  if (isForHost(args)) return runStartHost(args);
  const { config, dir, file } = await readConfig(args);
  const { rules } = readRules(dir, config);
  makeDirectory(dir);
  const lock = await lockDirectory(dir);
  if (lock === undefined) throw new ConfigError(`another process is running on ${dir}`);
  const lockedMs = nodeClock.monotonicMs();
  save(file, config);
  const { runNode } = await import('./node-process.ts');
  const exitCode = await runNode({ config, dir, lockedMs, rules });
  // Otherwise what is still open ends with the process, and the lock with it.
  if (exitCode === 0) await lock.release();
  return exitCode;
}

interface StartConfig {
  readonly config: NodeConfig;
  readonly dir: string;
  /** Where the configuration is kept. */
  readonly file: string;
}

async function readConfig(args: readonly string[]): Promise<StartConfig> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      data: { type: 'string', default: './quorate-node' },
      id: { type: 'string' },
      'init-nodes': { type: 'string' },
      join: { type: 'string' },
      'cluster-id': { type: 'string' },
      host: { type: 'string' },
      'sql-port': { type: 'string' },
      'http-port': { type: 'string' },
      ...SETTING_FLAGS,
      ...ACCESS_FLAGS,
    },
  });
  const stated = { ...settingsOf(values), ...accessSettingsOf(values) };
  const dir = path.resolve(values.data);
  const file = path.join(dir, 'node.json');
  const known = fs.existsSync(file) ? decodeConfig(fs.readFileSync(file, 'utf8'), file) : undefined;
  if (known === undefined && knownNodes(dir).length > 0) {
    throw new ConfigError(`${dir} holds several nodes: start them with --nodes-per-host`);
  }
  const settings = { ...(known?.settings ?? DEFAULT_SETTINGS), ...stated };
  const { join, host } = values;
  const birth =
    known === undefined && join !== undefined
      ? await joinCluster({ dir, join, host, id: values.id, settings })
      : undefined;
  const initial = values['init-nodes'];
  const members =
    birth?.members ?? (initial === undefined ? known?.members : parseMembers(initial));
  const id = birth?.id ?? (values.id === undefined ? known?.nodeId : Number(values.id));
  const self = members?.find((member) => member.id === id);
  if (members === undefined || id === undefined || self === undefined) {
    throw new ConfigError(
      'a node starts for the first time with --join HOST:PORT,... (see "quorate start --help")',
    );
  }
  if (known !== undefined)
    checkSame(
      known,
      id,
      members.map((member) => member.id),
      file,
    );
  checkNetworkTrust(members, settings, known?.settings);
  const config: NodeConfig = {
    nodeId: id,
    clusterId: known?.clusterId ?? birth?.clusterId ?? values['cluster-id'] ?? 'quorate',
    host: values.host ?? known?.host ?? self.host,
    sqlPort: portOf('sql-port', values['sql-port'], known?.sqlPort ?? 7432),
    httpPort: portOf('http-port', values['http-port'], known?.httpPort ?? 7480),
    peerPort: self.peerPort,
    members,
    roster: known?.roster,
    settings,
  };
  return { config, dir, file };
}

/** Who a node is, and with whom it was born, does not change. */
function checkSame(known: NodeConfig, id: number, ids: readonly number[], file: string): void {
  const before = known.members.map((member) => member.id).join(',');
  if (known.nodeId !== id) throw new ConfigError(`${file} belongs to node ${known.nodeId}`);
  if (before !== ids.join(',')) {
    throw new ConfigError(`${file} belongs to a cluster of nodes ${before}`);
  }
}

function makeDirectory(dir: string): void {
  try {
    fs.mkdirSync(dir, { recursive: true });
  } catch (cause) {
    throw new QuorateError('config', `cannot write to ${dir}: ${String(cause)}`);
  }
}

/** Only the holder of the directory's lock may. */
function save(file: string, config: NodeConfig): void {
  try {
    fs.writeFileSync(`${file}.new`, encodeConfig(config), { flush: true });
    fs.renameSync(`${file}.new`, file);
  } catch (cause) {
    throw new QuorateError('config', `cannot write to ${path.dirname(file)}: ${String(cause)}`);
  }
}

function portOf(name: string, text: string | undefined, otherwise: number): number {
  if (text === undefined) return otherwise;
  const port = Number(text);
  if (Number.isSafeInteger(port) && port > 0 && port < 65536) return port;
  throw new ConfigError(`--${name} takes a port number, not "${text}"`);
}
