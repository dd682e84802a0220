/**
 * Process ids identify connections in `pg_backend_pid()` and in cancel requests. They are positive 32-bit signed
 * integers, unique in the cluster: a connection's serial number times a factor, plus its node's id.
 *
 * Nodes with an id below 128 use the lower half of the range and the factor 128. The other nodes use the upper half
 * and the factor 4096. All releases in a cluster must use the same rule, or their process ids collide.
 */
const HALF = 2 ** 30;
const SMALL_FACTOR = 128;
/** Greater than the highest node id. */
const LARGE_FACTOR = 4096;

/** Returns the process id for a node's connection number `serial`, counted from 0. Ids repeat after 262,143 or more. */
export function processIdOf(nodeId: number, serial: number): number {
  const [base, factor] = nodeId < SMALL_FACTOR ? [0, SMALL_FACTOR] : [HALF, LARGE_FACTOR];
  return base + ((serial % (HALF / factor - 1)) + 1) * factor + nodeId;
}

/** Returns the id of the node that allocated a process id. */
export function nodeOfProcess(processId: number): number {
  return processId % (processId < HALF ? SMALL_FACTOR : LARGE_FACTOR);
}
