/** Applies `--etcd-port` to the nodes of a supervisor. */
import type { HostNode } from '../directory/host-nodes.ts';
import { knownNodes, listedNodes } from '../directory/host-nodes.ts';
import { intOf } from './host-options.ts';

/**
 * Gives the nodes consecutive ports from `flag` on, or their saved ports if the flag is omitted. A node that already
 * has a port keeps it, as all nodes keep their ports once the membership has changed.
 */
export function withEtcdPorts(
  nodes: readonly HostNode[],
  flag: string | undefined,
  dataDir: string,
): readonly HostNode[] {
  if (flag === 'off') return nodes.map((node) => ({ ...node, etcdPort: undefined }));
  if (flag !== undefined) {
    const first = intOf('etcd-port', flag, 1, 65536 - nodes.length);
    return nodes.map((node, i) => ({ ...node, etcdPort: node.etcdPort ?? first + i }));
  }
  const known = knownNodes(dataDir);
  const listed = listedNodes(dataDir);
  return nodes.map((node) => {
    const saved =
      known.find(({ nodeId }) => nodeId === node.id) ?? listed.find(({ id }) => id === node.id);
    return { ...node, etcdPort: saved?.etcdPort };
  });
}
