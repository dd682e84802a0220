/**
 * Adds a node to the directory of `quorate demo` or `quorate start --nodes-per-host`. The members admit the node, and
 * it then gets a directory with a `node.json`, which the supervisor picks up. If this is interrupted between the two
 * steps, the next attempt chooses the same address and finds the member that was already admitted.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeAddress } from '../../../../cluster/membership/membership-record.ts';
import { NodeDisk } from '../../../../base/env/node/disk/node-disk.ts';
import { nodeRandom } from '../../../../base/env/node/node-random.ts';
import type { NodeConfig, NodeSettings } from '../../node/config.ts';
import { ConfigError } from '../../node/config.ts';
import { openRecord } from '../../node/member-record.ts';
import type { Admission } from '../../node/node-ports.ts';
import { tryJoin } from '../join/query-members.ts';
import { makeDataDirectory } from '../directory/data-directory.ts';
import { lockDirectory } from '../directory/directory-lock.ts';
import { portProblem } from '../join/free-port.ts';
import { readHostSettings } from '../directory/host-file.ts';
import type { HostNode } from '../directory/host-nodes.ts';
import {
  withNewestMembership,
  knownNodes,
  listedNodes,
  nodeDirOf,
} from '../directory/host-nodes.ts';
import { checkFreeSpace, openCertificates } from '../join/join.ts';
import { saveConfig } from '../directory/node-file.ts';
import { must } from '../../../../base/assert.ts';
import { membersOf } from '../../node/members.ts';

type Ports = Pick<HostNode, 'sqlPort' | 'httpPort' | 'etcdPort' | 'peerPort'>;

export interface Addition {
  readonly dataDir: string;
  readonly host: string;
  /** The port numbers at which the search for free ports starts. */
  readonly ports: Ports;
  readonly settings: NodeSettings;
  /** The existing members to ask for admission. */
  readonly members: readonly NodeAddress[];
  /** The host's shared port, if it is not saved yet. */
  readonly sharedPort?: number | 'off' | undefined;
  /** Once this is aborted, no further attempt is made. */
  readonly signal?: AbortSignal | undefined;
}

const ATTEMPTS_MAX = 60;
const ATTEMPT_MS = 500;
const PORT_MAX = 65535;

export async function addNode(addition: Addition): Promise<NodeConfig> {
  // Take a lock, so that two concurrent additions do not choose the same ports.
  const turn = path.join(addition.dataDir, 'adding');
  makeDataDirectory(turn);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const lock = await lockDirectory(turn);
    if (lock !== undefined) return admit(addition).finally(() => lock.release());
    await sleep(ATTEMPT_MS);
  }
  throw new ConfigError(`another node is being added to ${addition.dataDir}`);
}

/** Adds a node with the settings of the directory's last node, on the next free ports after that node's. */
export function addNodeLikeLast(dataDir: string, signal?: AbortSignal): Promise<NodeConfig> {
  const known = knownNodes(dataDir);
  const last = must(known.at(-1));
  const members = membersOf(withNewestMembership(known) ?? last);
  return addNode({
    dataDir,
    host: last.host,
    ports: last,
    settings: last.settings,
    members,
    signal,
  });
}

async function admit(addition: Addition): Promise<NodeConfig> {
  const { dataDir, host, settings, members } = addition;
  checkFreeSpace(dataDir);
  const ports = await freePorts(addition);
  const own = { host, peerPort: ports.peerPort };
  const certificates = await openCertificates(settings, own, path.join(dataDir, 'adding'));
  const { isNetworkInsecure } = settings;
  const seeker = { own, id: undefined, beforeAdmission: () => Promise.resolve() };
  try {
    for (let attempt = 1; ; attempt++) {
      const place = await tryJoin({ members, certificates, isNetworkInsecure }, seeker);
      if ('id' in place) {
        const { id: nodeId, clusterId, members: founders, roster: membership } = place;
        const config = {
          nodeId,
          host,
          ...ports,
          clusterId,
          members: founders,
          roster: membership,
          settings,
        };
        await makeDirectory(config, nodeDirOf(dataDir, nodeId), place.admission);
        return config;
      }
      if (attempt === ATTEMPTS_MAX || addition.signal?.aborted === true) {
        throw new ConfigError(`no node was added: ${place.problems[0] ?? 'no member responds'}`);
      }
      await sleep(ATTEMPT_MS);
    }
  } finally {
    certificates?.close();
  }
}

/**
 * Creates the new node's directory and records its admission. Without that record, the node cannot know that it never
 * had data, and is rebuilt as if it had lost its disk.
 */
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

/** Finds ports that no current or former node in this directory uses, and that no process listens on. */
async function freePorts({ dataDir, host, ports, sharedPort }: Addition): Promise<Ports> {
  const nodes = [...knownNodes(dataDir), ...listedNodes(dataDir)];
  const given = new Set<unknown>(
    nodes.flatMap((each) => [each.sqlPort, each.httpPort, each.etcdPort, each.peerPort]),
  );
  given.add(sharedPort ?? readHostSettings(dataDir).sharedPort);
  const next = async (from: number): Promise<number> => {
    for (let port = from; port <= PORT_MAX; port++) {
      if (given.has(port)) continue;
      given.add(port);
      const problem = await portProblem(host, port);
      if (problem === undefined) return port;
      if (!problem.isTaken) throw new ConfigError(problem.text);
    }
    throw new ConfigError(`could not find a free port at or above ${from}`);
  };
  const sqlPort = await next(ports.sqlPort);
  const httpPort = await next(ports.httpPort);
  const etcdPort = ports.etcdPort === undefined ? undefined : await next(ports.etcdPort);
  return { sqlPort, httpPort, etcdPort, peerPort: await next(ports.peerPort) };
}
