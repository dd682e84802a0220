/**
 * The supervisor's link to one node process, over which it hands over clients, one at a time.
 *
 * A descriptor that has been sent cannot be taken back, so it is sent only to a node that has just answered. The
 * supervisor keeps its own descriptor until the node confirms. If the node dies or declines before that, it has read
 * nothing, and the client goes to another node.
 */
import type { ChildProcess } from 'node:child_process';
import { IpcChannel } from '../process/ipc-channel.ts';
import type { CancelRequest, NodeLoad, ToNode, ToSupervisor } from './messages.ts';
import { CANCEL_MAX_MS, SHARED_PORT_TOPIC } from './messages.ts';
import type { WaitingClient } from './waiting-client.ts';

/** A node that takes longer to answer is late. It gets no clients until it has answered. */
const LATE_MS = 250;
/** A node that has not answered for this long no longer counts as ready, so that clients stop waiting for it. */
const UNRESPONSIVE_MS = 2000;
/** A connection whose handover is not confirmed in this time is closed. */
const HANDOVER_MAX_MS = 10_000;

export interface LinkHost {
  /** Called when the link's state has changed. `returned` are the clients that need another node. */
  onChange(returned: readonly WaitingClient[]): void;
  forwardCancel(request: CancelRequest): Promise<void>;
}

export class NodeLink {
  readonly #channel: IpcChannel<ToNode, ToSupervisor>;
  readonly #host: LinkHost;
  /** Until its first report, a node is not listening. */
  #load: NodeLoad = { state: 'closed', connections: 0 };
  readonly #queue: WaitingClient[] = [];
  #inTransit = 0;
  #isWorking = false;
  #hasExited = false;
  isLate = false;

  constructor(child: ChildProcess, host: LinkHost) {
    this.#host = host;
    this.#channel = new IpcChannel(child, SHARED_PORT_TOPIC, (question: ToSupervisor) => {
      if (question.kind === 'cancel') return host.forwardCancel(question);
      this.#load = question.load;
      this.#changed();
      return undefined;
    });
    child.once('exit', () => {
      this.#hasExited = true;
      this.#changed();
    });
  }

  get state(): NodeLoad['state'] {
    return this.#hasExited || !this.#channel.isConnected ? 'closed' : this.#load.state;
  }

  /** The node's connections, including those on their way to it. */
  get connections(): number {
    return this.#load.connections + this.#queue.length + this.#inTransit;
  }

  assign(client: WaitingClient): void {
    this.#queue.push(client);
    if (!this.#isWorking) void this.#work();
  }

  /** Resolves when the node has canceled the statement. A draining node still has sessions, so it is asked too. */
  async cancel(request: CancelRequest): Promise<void> {
    if (!this.#channel.isLate) await this.#channel.sendCall(request, CANCEL_MAX_MS);
  }

  async #work(): Promise<void> {
    this.#isWorking = true;
    await this.#probe();
    for (let client = this.#queue.shift(); client !== undefined; client = this.#queue.shift()) {
      if (client.isWaiting) await this.#handOver(client);
    }
    this.#isWorking = false;
  }

  async #probe(): Promise<void> {
    await this.#ask({ kind: 'probe' }, Infinity);
    this.#changed();
  }

  async #handOver(client: WaitingClient): Promise<void> {
    const question = { kind: 'connection', isTcp: client.isTcp } as const;
    this.#inTransit = 1;
    const load = await this.#ask(question, HANDOVER_MAX_MS, client.lend());
    this.#inTransit = 0;
    if (load === undefined && this.#channel.isConnected) {
      // The node may still wake up and read the socket, so no other node may have it.
      client.abort();
      await this.#probe();
    } else if (load === undefined || load.state === 'closed') {
      client.takeBack();
      this.#changed([client]);
    } else {
      client.release();
      this.#changed();
    }
  }

  async #ask(question: ToNode, maxMs: number, handle?: object): Promise<NodeLoad | undefined> {
    const timer = setTimeout(() => {
      this.isLate = true;
      this.#changed();
    }, LATE_MS);
    const longTimer = setTimeout(() => {
      if (this.#load.state === 'ready') this.#load = { ...this.#load, state: 'unready' };
      this.#changed();
    }, UNRESPONSIVE_MS);
    const load = await this.#channel.sendCall<NodeLoad>(question, maxMs, handle);
    clearTimeout(timer);
    clearTimeout(longTimer);
    if (load === undefined) return undefined;
    this.#load = load;
    this.isLate = false;
    return load;
  }

  #changed(returned: readonly WaitingClient[] = []): void {
    const isUsable = this.state !== 'closed' && !this.isLate;
    this.#host.onChange(isUsable ? returned : [...returned, ...this.#queue.splice(0)]);
  }
}
