/** Starts the process of a supervised node, with its flags, environment and output file. */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import type { MemberConfig } from '../../node/config.ts';
import { addressOf } from '../../node/members.ts';
import { KEEP_COMPILED_CODE, allocatorSettings, heapFlags } from '../../node/memory-shares.ts';
import { IN_DEMO } from '../demo/demo-channel.ts';
import { makeDataDirectory } from '../directory/data-directory.ts';
import type { HostNode } from '../directory/host-nodes.ts';
import { nodeDirOf } from '../directory/host-nodes.ts';
import { readConfig } from '../directory/node-file.ts';
import { takeRequest } from '../directory/operator-requests.ts';
import { programPath } from '../package.ts';
import { NODES_ON_HOST, containerBudget } from '../process/container-memory.ts';
import type { OutputStart } from '../process/node-failure.ts';
import { outputStartOf } from '../process/node-failure.ts';
import { HOST_DIR, LAST_RULES_FILE } from '../process/supervisor-messages.ts';
import { HAS_SHARED_PORT } from '../shared-port/messages.ts';
import type { HostOptions } from './host-options.ts';
import { signalChannels } from '../../../../base/env/node/child-signals.ts';

export interface SpawnState {
  readonly clusterId: string;
  /** The current members, or undefined if they are still the founding members. */
  readonly members: readonly MemberConfig[] | undefined;
  readonly rulesFile: string | undefined;
}

export function spawnNode(
  node: HostNode,
  options: HostOptions,
  { clusterId, members, rulesFile }: SpawnState,
): { readonly child: ChildProcess; readonly outputStart: OutputStart } {
  const dir = nodeDirOf(options.dataDir, node.id);
  makeDataDirectory(dir);
  takeRequest(dir, 'rebuilt');
  const known = readConfig(dir);
  const nodeCount = Math.max(options.nodes.length, options.plannedNodes ?? 0);
  const budgetBytes =
    options.memoryBytes ?? known?.settings.memoryBytes ?? containerBudget(nodeCount);
  const env = {
    ...allocatorSettings(budgetBytes),
    ...process.env,
    [HOST_DIR]: options.dataDir,
    [LAST_RULES_FILE]: rulesFile,
    [NODES_ON_HOST]: String(nodeCount),
    ...(options.console === undefined ? {} : { [IN_DEMO]: '1' }),
    ...(typeof options.sharedPort === 'number' ? { [HAS_SHARED_PORT]: '1' } : {}),
  };
  const outputStart = outputStartOf(dir);
  const output = fs.openSync(path.join(dir, 'stderr'), 'a');
  const child = spawn(
    process.execPath,
    [
      ...heapFlags(budgetBytes),
      KEEP_COMPILED_CODE,
      // Later flags take precedence, so the user's flags override the heap flags.
      ...process.execArgv,
      programPath(),
      // A later supervisor recognizes the process by these first arguments (orphan.ts).
      'start',
      '--data',
      dir,
      '--id',
      String(node.id),
      '--host',
      node.host,
      '--sql-port',
      String(node.sqlPort),
      '--http-port',
      String(node.httpPort),
      `--etcd-port=${node.etcdPort ?? 'off'}`,
      '--init-nodes',
      options.members,
      '--cluster-id',
      clusterId,
      ...joinArguments(node, members, known !== undefined),
      ...options.passOn,
    ],
    // Each node gets its own process group, so that Ctrl-C reaches only the supervisor, which then stops the nodes
    // cleanly.
    { stdio: ['ignore', output, output, ...signalChannels()], detached: true, env },
  );
  fs.closeSync(output);
  return { child, outputStart };
}

/** Lists the current members. A node without a saved configuration also needs its peer port to find itself there. */
function joinArguments(
  node: HostNode,
  members: SpawnState['members'],
  isKnown: boolean,
): readonly string[] {
  if (members === undefined) return [];
  const join = ['--join', members.map(addressOf).join(',')];
  return isKnown ? join : [...join, '--peer-port', String(node.peerPort)];
}

/** Returns the cluster id shared by all nodes under this directory, and generates it on first use. */
export function clusterIdOf(dataDir: string): string {
  const file = path.join(dataDir, 'cluster-id');
  if (!fs.existsSync(file)) fs.writeFileSync(file, randomUUID() + '\n');
  return fs.readFileSync(file, 'utf8').trim();
}
