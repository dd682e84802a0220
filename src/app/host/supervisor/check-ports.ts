/** Checks the ports of a supervisor's nodes before any of them is started. */
import { ConfigError } from '../../node/config.ts';
import { knownNodes, nodeDirOf } from '../directory/host-nodes.ts';
import { portProblem } from '../join/free-port.ts';
import type { HostOptions } from './host-options.ts';
import type { Orphan } from './orphan.ts';
import { isInUse } from './orphan.ts';

/**
 * Returns why a node cannot listen, by node id. Throws instead if no node can listen, if an unknown process runs on a
 * node's directory, or at the first start, when other ports can still be chosen. Orphans still have their ports.
 */
export async function checkPorts(
  options: HostOptions,
  orphans: readonly Orphan[],
): Promise<ReadonlyMap<number, string>> {
  const given = new Set<string>();
  if (options.console !== undefined && options.console.port > 0) {
    given.add(`${options.console.host}:${options.console.port}`);
  }
  const problems = new Map<number, string>();
  for (const { id, host, sqlPort, httpPort, etcdPort, peerPort } of options.nodes) {
    for (const port of [sqlPort, httpPort, etcdPort, peerPort]) {
      if (port === undefined) continue;
      const address = `${host}:${port}`;
      if (port === options.sharedPort) {
        throw new ConfigError(`--shared-port ${port} is also a port of node ${id}: choose another`);
      }
      if (given.has(address)) throw new ConfigError(`port ${port} on ${host} is given twice`);
      given.add(address);
      if (problems.has(id) || orphans.some(({ node }) => node.id === id)) continue;
      const problem = await portProblem(host, port);
      if (problem !== undefined) problems.set(id, problem.text);
    }
  }
  for (const [id, problem] of problems) {
    if (await isInUse(nodeDirOf(options.dataDir, id))) {
      throw new ConfigError(`${problem}: node ${id} is still running, stop it first`);
    }
  }
  const [first] = problems.values();
  const stopsAll =
    problems.size === options.nodes.length || knownNodes(options.dataDir).length === 0;
  if (first !== undefined && stopsAll) throw new ConfigError(first);
  return problems;
}
