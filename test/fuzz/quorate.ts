/** Starts the Quorate that a fuzzer tests, in the fuzzer's own process. */
import { drawThresholds, withThresholds } from '../../src/app/sim/shrunk-thresholds.ts';
import { createCluster } from '../../src/testing/create-cluster.ts';
import { startLocalServer } from '../support/local-server.ts';

export interface Quorate {
  readonly url: string;
  close(): Promise<void>;
}

/**
 * With 0 nodes, sessions run on an in-memory store, which is faster but keeps every value inside its row. Otherwise the
 * URL is that of the last node, so that reads are remote if there are several.
 */
export async function startQuorate(nodes: number): Promise<Quorate> {
  if (nodes === 0) {
    const server = await startLocalServer();
    return { url: `postgres://127.0.0.1:${server.port}/postgres`, close: () => server.close() };
  }
  const cluster = await createCluster({ nodes });
  return { url: cluster.node(nodes).url, close: () => cluster.close() };
}

/** Runs `work` with shrunk thresholds if the seed is even. A server in another process is not affected. */
export function shrunkIfEven<T>(seed: number, work: () => Promise<T>): Promise<T> {
  return seed % 2 === 0 ? withThresholds(drawThresholds(seed), work) : work();
}
