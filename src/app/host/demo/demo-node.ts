/**
 * The parts that a node has only when `quorate demo` started it: I/O ports with fault injection, and an IPC channel to
 * the demo process. The demo process sees all nodes, so console requests are forwarded to it. If it exits, all injected
 * faults end.
 */
import process from 'node:process';
import { decodeMessage } from '../../../../cluster/raft/codec.ts';
import { commandKind } from '../../../../cluster/replica/command.ts';
import type { CallHandler } from '../../console/calls.ts';
import { orRefusal } from '../../console/calls.ts';
import { FaultyPorts } from '../../console/demo/faulty-ports.ts';
import { NO_FAULTS } from '../../console/faults.ts';
import type { NodeConsole } from '../../console/node-console.ts';
import type { HttpAnswer } from '../../../../base/env/http.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import type { QuorateNode } from '../../node/quorate-node.ts';
import type { FaultOrders, ToDemo, ToNode } from './demo-channel.ts';
import { DEMO_TOPIC, IN_DEMO } from './demo-channel.ts';
import { IpcChannel } from '../process/ipc-channel.ts';

const ANSWER_MAX_MS = 18_000;
/** Time for the last frames to leave the process before it is killed. */
const FLUSH_DELAY_MS = 20;

export class DemoNode {
  readonly ports: FaultyPorts;
  readonly #channel: IpcChannel<ToDemo, ToNode>;
  #running: { readonly node: QuorateNode; readonly own: NodeConsole } | undefined;
  #killAtVote: number | undefined;
  #stopWatching: (() => void) | undefined;

  /**
   * Returns undefined outside a demo. Fetches the current faults first, so that they apply before the node sends any
   * message.
   */
  static async ofProcess(self: number): Promise<DemoNode | undefined> {
    if (process.env[IN_DEMO] === undefined || process.send === undefined) return undefined;
    const demo = new DemoNode(self);
    const orders = await demo.#channel.sendCall<FaultOrders>({ kind: 'orders' }, ANSWER_MAX_MS);
    if (orders !== undefined) demo.#applyOrders(orders);
    return demo;
  }

  private constructor(self: number) {
    this.ports = new FaultyPorts(self);
    this.#channel = new IpcChannel(process, DEMO_TOPIC, (question: ToNode) =>
      this.#answer(question),
    );
    process.once('disconnect', () => {
      this.ports.isSilent = false;
      this.#applyOrders({ faults: NO_FAULTS, killAtVote: undefined });
    });
    process.channel?.unref();
  }

  /** Attaches the started node, and returns the handler for console calls that arrive at the node's own HTTP port. */
  attach(node: QuorateNode, own: NodeConsole): CallHandler {
    this.#running = { node, own };
    this.#watchVotes();
    return async (call, caller) => {
      if (!process.connected) return own.answer(call, caller);
      const isHere = 'session' in call && call.session.startsWith(`${node.id}.`);
      if (isHere) return own.answer(call, caller);
      const question = { kind: 'call', call, caller } as const;
      const answer = await this.#channel.sendCall<HttpAnswer>(question, ANSWER_MAX_MS);
      return answer ?? { status: 503, type: 'text/plain', body: 'the demo does not answer\n' };
    };
  }

  #answer(question: ToNode): unknown {
    if (question.kind === 'orders') return this.#applyOrders(question.orders);
    if (this.#running === undefined) return undefined;
    const { node, own } = this.#running;
    switch (question.kind) {
      case 'part':
        return own.part(question.look);
      case 'reading':
        return own.reading();
      case 'history':
        return own.history(question.query);
      case 'call':
        return orRefusal(() => own.answer(question.call, question.caller));
      case 'copies':
        return node.admin.setCopies(question.count).then(() => true);
    }
  }

  #applyOrders({ faults, killAtVote }: FaultOrders): true {
    this.ports.faults = faults;
    this.#killAtVote = killAtVote;
    this.#watchVotes();
    return true;
  }

  #watchVotes(): void {
    this.#stopWatching?.();
    if (this.#killAtVote === undefined) return;
    this.#stopWatching = this.#running?.node.transport.watchRaft((_to, range, bytes) => {
      const message = range === this.#killAtVote ? decodeMessage(bytes) : undefined;
      if (message?.kind !== 'append') return;
      if (message.entries.some(({ data }) => commandKind(data) === 'prepare')) this.#fallSilent();
    });
  }

  /**
   * Cuts the node off right after the prepare record is sent in this event-loop iteration, so that it receives no
   * acknowledgment. Then asks the demo to kill the process.
   */
  #fallSilent(): void {
    this.#stopWatching?.();
    nodeScheduler.deferLast(() => {
      this.ports.isSilent = true;
      nodeScheduler.after(this.ports.faults.delayMs + FLUSH_DELAY_MS, () => {
        void this.#channel.sendCall({ kind: 'voted' }, ANSWER_MAX_MS);
      });
    });
  }
}
