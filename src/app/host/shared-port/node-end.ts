/**
 * A node's part of the shared SQL port. It takes over the sockets that the supervisor sends, reports its load, and
 * forwards cancel requests for the sessions of other nodes.
 */
import process from 'node:process';
import { adoptClientSocket } from '../../../../base/env/node/net/tcp-sockets.ts';
import type { ServerCertificates } from '../../../../base/env/node/net/tls-upgrade.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import { IpcChannel } from '../process/ipc-channel.ts';
import type { NodeLoad, ToNode, ToSupervisor } from './messages.ts';
import { CANCEL_MAX_MS, HAS_SHARED_PORT, SHARED_PORT_TOPIC } from './messages.ts';

/** How often the node checks whether its state has changed. A change of its connections is reported at once. */
const STATE_POLL_MS = 50;

/** Call this once the node listens on its own SQL port. Does nothing unless its supervisor has a shared port. */
export function joinSharedPort(
  node: QuorateNode,
  certificates: ServerCertificates | undefined,
): void {
  if (process.env[HAS_SHARED_PORT] === undefined || process.send === undefined) return;
  const end = new NodeEnd(node, certificates);
  process.channel?.unref();
  node.sharePort({
    onConnectionsChanged: () => queueMicrotask(() => end.report()),
    forwardCancel: (processId, secret) => end.forwardCancel(processId, secret),
  });
  setInterval(() => end.report(), STATE_POLL_MS).unref();
  end.report();
}

class NodeEnd {
  readonly #node: QuorateNode;
  readonly #certificates: ServerCertificates | undefined;
  readonly #channel: IpcChannel<ToSupervisor, ToNode>;
  /** The load that the supervisor last got, in a report or in an answer. */
  #reported: NodeLoad | undefined;
  #isReporting = false;

  constructor(node: QuorateNode, certificates: ServerCertificates | undefined) {
    this.#node = node;
    this.#certificates = certificates;
    this.#channel = new IpcChannel(process, SHARED_PORT_TOPIC, (question: ToNode, handle) =>
      this.#answer(question, handle),
    );
  }

  /** Sends the load if it has changed. Only one report is outstanding, so a stalled supervisor causes no backlog. */
  report(): void {
    const load = this.#load();
    const isKnown =
      load.state === this.#reported?.state && load.connections === this.#reported.connections;
    if (isKnown || this.#isReporting) return;
    this.#reported = load;
    this.#isReporting = true;
    void this.#channel.sendCall({ kind: 'load', load }, Infinity).then(() => {
      this.#isReporting = false;
      this.report();
    });
  }

  async forwardCancel(processId: number, key: Uint8Array): Promise<void> {
    if (this.#channel.isLate) return;
    const secret = Buffer.from(key).toString('hex');
    await this.#channel.sendCall({ kind: 'cancel', processId, secret }, CANCEL_MAX_MS);
  }

  /**
   * The answer to a connection is sent in the same turn of the event loop, before the socket is first read. The
   * supervisor relies on this when a node dies without having answered.
   */
  #answer(question: ToNode, handle: unknown): NodeLoad {
    if (question.kind === 'cancel') {
      this.#node.login.onCancelRequest(question.processId, Buffer.from(question.secret, 'hex'));
    } else if (question.kind === 'connection') {
      const socket = adoptClientSocket(handle, question.isTcp, this.#certificates);
      // Closing this descriptor does not end the connection, because the supervisor still has its own.
      if (this.#node.isClosed) socket?.destroy();
      else if (socket !== undefined) this.#node.accept(socket);
    }
    return (this.#reported = this.#load());
  }

  #load(): NodeLoad {
    const { isClosed, hasStarted, isReady, socketCount: connections } = this.#node;
    if (isClosed) return { state: 'closed', connections };
    if (!hasStarted) return { state: 'starting', connections };
    return { state: isReady ? 'ready' : 'unready', connections };
  }
}
