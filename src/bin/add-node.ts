/**
 * One more node under the directory of `demo` or `start --nodes-per-host`: it is admitted by the members, and gets a
 * directory with its `node.json`, which the supervisor finds. If that breaks off in between, the next attempt chooses the
 * same address, and so finds the member that was admitted.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeAddress } from '../../cluster/membership/roster.ts';
import { NodeDisk } from '../env/node/node-disk.ts';
import { nodeRandom } from '../env/node/node-random.ts';
import type { NodeConfig, NodeSettings } from '../node/config.ts';
import { ConfigError } from '../node/config.ts';
import { openRecord } from '../node/member-record.ts';
import type { Admission } from '../node/node-ports.ts';
import { seekPlace } from './ask-members.ts';
import { makeDataDirectory } from './data-directory.ts';
import { lockDirectory } from './directory-lock.ts';
import { portProblem } from './free-port.ts';
import type { HostNode } from './host-nodes.ts';
import { bestInformed, knownNodes, listedNodes, nodeDirOf } from './host-nodes.ts';
import { checkRoom, openCertificates } from './join.ts';
import { saveConfig } from './node-file.ts';
import { must } from '../base/assert.ts';
import { membersOf } from '../node/members.ts';

type Ports = Pick<HostNode, 'sqlPort' | 'httpPort' | 'peerPort'>;

export interface Addition {
  readonly dataDir: string;
  readonly host: string;
  /** From where free ones are looked for. */
  readonly ports: Ports;
  readonly settings: NodeSettings;
  /** Who is asked. */
  readonly members: readonly NodeAddress[];
}

const ATTEMPTS_MAX = 60;
const ATTEMPT_MS = 500;
const PORT_MAX = 65535;

export async function addNode(addition: Addition): Promise<NodeConfig> {
  // So that two do not choose the same ports.
  const turn = path.join(addition.dataDir, 'adding');
  makeDataDirectory(turn);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const lock = await lockDirectory(turn);
    if (lock !== undefined) return admit(addition).finally(() => lock.release());
    await sleep(ATTEMPT_MS);
  }
  throw new ConfigError(`another node is being added to ${addition.dataDir}`);
}

/** With the settings of the last one there, on the ports after its own. */
export function addBeside(dataDir: string): Promise<NodeConfig> {
  const known = knownNodes(dataDir);
  const last = must(known.at(-1));
  const members = membersOf(bestInformed(known) ?? last);
  return addNode({ dataDir, host: last.host, ports: last, settings: last.settings, members });
}

async function admit(addition: Addition): Promise<NodeConfig> {
  const { dataDir, host, settings, members } = addition;
  checkRoom(dataDir);
  const ports = await freePorts(addition);
  const own = { host, peerPort: ports.peerPort };
  const certificates = await openCertificates(settings, own, path.join(dataDir, 'adding'));
  const seeker = { own, id: undefined, beforeAdmission: () => Promise.resolve() };
  try {
    for (let attempt = 1; ; attempt++) {
      const place = await seekPlace({ members, certificates }, seeker);
      if ('id' in place) {
        const { id: nodeId, clusterId, members: founders, roster } = place;
        const config = { nodeId, host, ...ports, clusterId, members: founders, roster, settings };
        await makeDirectory(config, nodeDirOf(dataDir, nodeId), place.admission);
        return config;
      }
      if (attempt === ATTEMPTS_MAX) {
        throw new ConfigError(`no node was added: ${place.problems[0] ?? 'no member answers'}`);
      }
      await sleep(ATTEMPT_MS);
    }
  } finally {
    certificates?.close();
  }
}

/** Without the admission the node cannot know that it has never had data, and is rebuilt. */
async function makeDirectory(
  config: NodeConfig,
  dir: string,
  admission: Admission | undefined,
): Promise<void> {
  makeDataDirectory(dir);
  if (admission !== undefined) {
    const found = { hasLog: false, hasState: false, admittedBy: admission.founders };
    await openRecord(new NodeDisk(path.join(dir, 'raft')), nodeRandom, found);
  }
  saveConfig(dir, config);
}

/** Which no node here has or has had, and nobody listens on. */
async function freePorts({ dataDir, host, ports }: Addition): Promise<Ports> {
  const nodes = [...knownNodes(dataDir), ...listedNodes(dataDir)];
  const given = new Set(nodes.flatMap((each) => [each.sqlPort, each.httpPort, each.peerPort]));
  const next = async (from: number): Promise<number> => {
    for (let port = from; port <= PORT_MAX; port++) {
      if (given.has(port)) continue;
      given.add(port);
      const problem = await portProblem(host, port);
      if (problem === undefined) return port;
      if (!problem.isTaken) throw new ConfigError(problem.text);
    }
    throw new ConfigError(`there is no free port from ${from} on`);
  };
  const sqlPort = await next(ports.sqlPort);
  const httpPort = await next(ports.httpPort);
  return { sqlPort, httpPort, peerPort: await next(ports.peerPort) };
}
