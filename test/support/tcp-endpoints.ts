/** `TcpNetwork` endpoints on the loopback interface that record the frames and events that they receive. */
import type { NodeId } from '../../base/ids.ts';
import type { Introduction } from '../../base/env/env.ts';
import type { PeerCertificates } from '../../base/env/node/peers/peer-tls.ts';
import { TcpNetwork } from '../../base/env/node/peers/tcp-network.ts';
import { silentLogger } from '../../src/app/sim/world.ts';
import type { JoinHandler } from '../../base/env/node/peers/join-protocol.ts';

export const LOOPBACK = '127.0.0.1';

export interface Endpoint {
  readonly network: TcpNetwork;
  readonly frames: { from: NodeId; bytes: Buffer }[];
  readonly events: string[];
  /** The warnings that the endpoint has logged. */
  readonly logLines: string[];
  /** Called whenever a frame, event or warning is recorded. */
  onNote: () => void;
}

interface EndpointOptions {
  readonly clusterId?: string;
  /** The name under which the peers are dialed. */
  readonly peerHost?: string;
  readonly certificates?: PeerCertificates;
  readonly isNetworkInsecure?: boolean;
  readonly introduction?: Introduction;
  readonly reception?: JoinHandler;
  /** The clock for the deadlines of connections. By default it stands still. */
  readonly nowMs?: () => number;
}

const EMPTY_INTRODUCTION: Introduction = { own: () => '', refusalOf: () => undefined };
const open: TcpNetwork[] = [];

export async function stopEndpoints(): Promise<void> {
  for (const network of open.splice(0)) await network.stop();
}

export async function startEndpoint(
  self: NodeId,
  ports: ReadonlyMap<NodeId, number>,
  {
    clusterId = 'one',
    peerHost = LOOPBACK,
    certificates,
    isNetworkInsecure = false,
    introduction = EMPTY_INTRODUCTION,
    reception,
    nowMs = () => 0,
  }: EndpointOptions = {},
): Promise<Endpoint> {
  const peers = [...ports].map(([id, port]) => ({ id, host: peerHost, port }));
  const port = ports.get(self) ?? 0;
  const identity = { self, clusterId, certificates, isNetworkInsecure };
  const logLines: string[] = [];
  const warn = (_: unknown, text: string): void => {
    logLines.push(text);
    end.onNote();
  };
  const network = new TcpNetwork(
    {
      ...identity,
      host: LOOPBACK,
      port,
      peers,
      queuesBytesMax: 1 << 28,
      clock: { nowMs },
      onTimeout: () => note('timeout'),
      onRemoved: () => note('struck off'),
      ...(reception === undefined ? {} : { reception }),
    },
    { ...silentLogger, warn },
  );
  const end: Endpoint = { network, frames: [], events: [], logLines, onNote: () => undefined };
  const note = (text: string): void => {
    end.events.push(text);
    end.onNote();
  };
  open.push(network);
  await network.start({
    introduction,
    onFrame: (from, bytes) => {
      end.frames.push({ from, bytes: Buffer.from(bytes) });
      end.onNote();
    },
    onPeerUp: (peer) => note(`up ${peer}`),
    onPeerDown: (peer) => note(`down ${peer}`),
  });
  return end;
}

/** Resolves as soon as `isSo` returns true. It has no timeout of its own and relies on the test's. */
export function until(end: Endpoint, isSo: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    const check = (): void => {
      if (isSo()) resolve();
    };
    end.onNote = check;
    check();
  });
}
